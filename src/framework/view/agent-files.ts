import type { Finding } from '../../assessment/problems.ts';
import { withDeadline } from '../../base/deadline.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { askFileApi, type FileApiAnswer } from '../../mesos/agent-files.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';

/* Finds out whether the members' agents serve their files to anyone. The scheduler's decisions never see this. */

/** A new member is noticed this soon. */
const TICK_MS = 250;
/** An agent logs each request. */
const ASK_EVERY_MS = 60_000;
const RETRY_MS = 10_000;
const ASK_MS_MAX = 10_000;
/** An answer outlasts the restart of an agent, but then counts as unknown (rule E6). */
const ANSWER_MS_MAX = 5 * 60_000;
const NO_ANSWER = 'no answer yet';

type WatchedSeat = Pick<Seat, 'id' | 'task' | 'hostname' | 'agentAddress' | 'lost'>;
type WatchedRecord = {
  readonly framework: Pick<ClusterRecord['framework'], 'id'>;
  readonly seats: readonly WatchedSeat[];
};

interface Knowledge {
  dueAtMs: number;
  proven: { readonly isOpen: boolean; readonly atMs: number } | null;
  why: string;
}

export interface AgentFilesWatch {
  /** Asks the agents until `signal` aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void>;
  readonly warnings: () => readonly Finding[];
}

/** @param parts.http must add no credentials */
export function createAgentFilesWatch(parts: {
  readonly clock: Clock;
  readonly http: HttpTransport;
  readonly record: () => WatchedRecord | null;
}): AgentFilesWatch {
  const { clock, http, record } = parts;
  let known = new Map<string, Knowledge>();

  const seats = (): readonly WatchedSeat[] => record()?.seats ?? [];
  const keyOf = ({ id, agentAddress }: WatchedSeat): string => `${id} ${agentAddress}`;

  const ask = async ({ agentAddress, task }: WatchedSeat, signal: AbortSignal): Promise<FileApiAnswer> => {
    const frameworkId: string | null = record()?.framework.id ?? null;
    if (agentAddress === undefined || frameworkId === null)
      return { kind: 'unknown', why: 'Mesos has not named its address' };

    return await withDeadline(clock, ASK_MS_MAX, signal, (within) =>
      askFileApi(http, { agentAddress, frameworkId, task }, within),
    ).catch(() => ({ kind: 'unknown', why: `${agentAddress} does not answer` }));
  };

  const refresh = async (seat: WatchedSeat, knowledge: Knowledge, signal: AbortSignal): Promise<void> => {
    const atMs: number = clock.monotonicMs();
    if (atMs < knowledge.dueAtMs) return;

    knowledge.dueAtMs = Number.POSITIVE_INFINITY;
    const answer: FileApiAnswer = await ask(seat, signal);

    if (answer.kind === 'unknown') knowledge.why = answer.why;
    else knowledge.proven = { isOpen: answer.kind === 'open', atMs };
    knowledge.dueAtMs = clock.monotonicMs() + (answer.kind === 'unknown' ? RETRY_MS : ASK_EVERY_MS);
  };

  /** Returns `null` if it is not known. */
  const isOpen = (seat: WatchedSeat): boolean | null => {
    const proven = known.get(keyOf(seat))?.proven ?? null;
    return proven !== null && clock.monotonicMs() - proven.atMs < ANSWER_MS_MAX ? proven.isOpen : null;
  };

  return {
    async run(signal) {
      while (!signal.aborted) {
        const before = known;
        known = new Map();

        for (const seat of seats()) {
          const knowledge: Knowledge = before.get(keyOf(seat)) ?? {
            dueAtMs: 0,
            proven: null,
            why: NO_ANSWER,
          };
          known.set(keyOf(seat), knowledge);
          void refresh(seat, knowledge, signal);
        }

        await clock.sleep(TICK_MS, signal);
      }
    },

    warnings() {
      const open = seats().filter((seat) => isOpen(seat) === true);
      // A member that is given up has a warning of its own, and its agent is usually gone.
      const unknown = seats().filter((seat) => isOpen(seat) === null && seat.lost === null);
      const doubts = unknown.map((seat) => `${seat.hostname} (${known.get(keyOf(seat))?.why ?? NO_ANSWER})`);

      return [
        ...findingOf(
          'agent-files-open',
          'the file API needs no login, so anyone can download a member’s data from',
          open.map(({ hostname }) => hostname),
        ),
        ...findingOf('agent-files-unknown', 'it is not known whether the file API needs a login on', doubts),
      ];
    },
  };
}

function findingOf(code: Finding['code'], text: string, agents: readonly string[]): readonly Finding[] {
  return agents.length === 0 ? [] : [{ code, message: `${text} ${[...new Set(agents)].join(', ')}` }];
}
