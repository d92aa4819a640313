import { kindOf, type ProblemCode } from '../../assessment/problems.ts';
import { NOT_ASKED } from '../../backup/follow/followed-cluster.ts';
import { type Message, readMessage, sentences } from '../../base/message.ts';
import type { LogFields } from '../../base/ports.ts';
import type { FollowerStatus } from '../../protocol/api/follower-status.ts';
import { hasMember, isArchiving } from '../follower-status.ts';
import type { Line } from './lines.ts';
import { Repeats } from './repeats.ts';

type Problem = FollowerStatus['warnings'][number];

export interface LoggedProblem {
  readonly level: 'warn' | 'error';
  readonly event: string;
  readonly fields: LogFields;
}

/** The fields in which the log says what went wrong. */
const CAUSE_FIELDS = ['problem', 'problems', 'error', 'warning', 'reason'];
/** These stop the backups. One sentence tells the end of them all. */
const INTERRUPTIONS: ReadonlySet<string> = new Set<ProblemCode>([
  'etcd-away',
  'archive-unfollowed',
  'archive-away',
  'archive-refused',
]);
const AGE = /\b(\d+(ms|[smhd]))+\b/g;

/** Tells when a problem of the status begins and ends, and what the log warns of beyond those. */
export class ProblemNarrator {
  /** By their codes. */
  readonly #open = new Map<
    string,
    { readonly first: Message; readonly told: Set<string>; readonly repeats: Repeats }
  >();
  readonly #logRepeats = new Repeats();
  #logged: { readonly line: Line; readonly cause: string }[] = [];

  /** It waits for the next status, which may say the same in better words. */
  hear({ level, event, fields }: LoggedProblem, atMs: number): void {
    const causeField = CAUSE_FIELDS.find((name) => fields[name] != null);
    const cause = causeField === undefined ? '' : describeValue(fields[causeField]);
    const details = Object.entries(fields)
      .filter(([name]) => name !== causeField)
      .map(([name, value]) => `${name} ${describeValue(value)}`);

    const about = details.length === 0 ? event : `${event} (${details.join(', ')})`;
    const text = this.#logRepeats.admit(cause === '' ? about : `${about}: ${cause}`, atMs);
    if (text !== null) this.#logged.push({ line: labelled(level, text), cause });
  }

  /** @param status `null` if the follower has ended before it had one */
  tell(status: FollowerStatus | null): readonly Line[] {
    const problems = status === null ? [] : listProblems(status);
    const isTold = (cause: string): boolean =>
      cause !== '' && problems.some(({ message }) => message.includes(cause));

    const logged = this.#logged.filter(({ cause }) => !isTold(cause)).map(({ line }) => line);
    this.#logged = [];
    if (status === null) return logged;

    const begun = problems.flatMap((problem) => this.#tellBegun(problem, status.atMs));
    return [...logged, ...begun, ...this.#tellEnded(problems, status)];
  }

  #tellBegun(problem: Problem, atMs: number): readonly Line[] {
    const message = readMessage(problem);
    const open = this.#open.get(problem.code) ?? { first: message, told: new Set(), repeats: new Repeats() };
    this.#open.set(problem.code, open);

    // A problem that has only grown older is the same.
    const ageless = problem.message.replace(AGE, '');
    if (open.told.has(ageless)) return [];
    const text = open.repeats.admit(message, atMs);
    if (text === null) return [];
    open.told.add(ageless);

    const { level } = kindOf(problem.code);
    if (level === 'notice') return [{ level: 'warn', text: sentences`Note: ${text}` }];
    return [labelled(level === 'grave' ? 'error' : 'warn', text)];
  }

  /** While nothing works, a status knows too little: a problem may be missing there only because a worse one hides it. */
  #tellEnded(problems: readonly Problem[], status: FollowerStatus): readonly Line[] {
    const isStandby = status.role === 'standby';
    if (!(isStandby ? hasMember(status) : isArchiving(status))) return [];

    const lines: Line[] = [];
    let wasInterrupted = false;
    for (const [code, { first }] of this.#open) {
      if (problems.some((problem) => problem.code === code)) continue;
      // Only the writer examines the backups.
      if (isStandby && kindOf(code).topic === 'archive' && !INTERRUPTIONS.has(code)) continue;

      this.#open.delete(code);
      if (INTERRUPTIONS.has(code)) wasInterrupted = true;
      else lines.push({ level: 'warn', text: sentences`This warning has ended: ${first}` });
    }

    if (wasInterrupted) {
      this.#logRepeats.clear();
      const text = 'Working again: etcd answers, and the backup location can be used.';
      lines.unshift({ level: 'warn', text });
    }
    return lines;
  }
}

/** Leaves out what only says that the follower has just begun. The narration of its progress covers that. */
export function listProblems({
  warnings,
  conditions,
  endpoints,
  archive,
}: FollowerStatus): readonly Problem[] {
  const isAsking = endpoints.some(({ problem }) => problem === NOT_ASKED);

  return [...warnings, ...conditions].filter(({ code }) => {
    if (code === 'etcd-away' || code === 'endpoint-away') return !isAsking;
    if (code === 'archive-full-old') return archive.lastFull !== null;
    return kindOf(code).level !== 'unproven';
  });
}

function labelled(level: LoggedProblem['level'], text: Message): Line {
  return { level, text: sentences`${level === 'error' ? 'Problem' : 'Warning'}: ${text}` };
}

function describeValue(value: unknown): string {
  if (Array.isArray(value)) return value.map(describeValue).join('; ');
  return typeof value === 'string' ? value : JSON.stringify(value);
}
