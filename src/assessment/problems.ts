import type { Message } from '../base/message.ts';
import type { Tone } from './phrase.ts';
import { type ProblemRow, row } from './problem-row.ts';
import { ARCHIVE_PROBLEMS } from './problems/archive.ts';
import { FOLLOWER_PROBLEMS } from './problems/follower.ts';
import { MEMBER_PROBLEMS } from './problems/members.ts';
import { MOVE_PROBLEMS } from './problems/move.ts';
import { OPERATION_PROBLEMS } from './problems/operations.ts';
import { PROXY_PROBLEMS } from './problems/proxies.ts';
import { RECOVERY_PROBLEMS } from './problems/recovery.ts';
import { SCHEDULER_PROBLEMS } from './problems/scheduler.ts';
import { TLS_PROBLEMS } from './problems/tls.ts';

/**
 * The table of problems, by topic. A code never changes once it is released. `npm run docs` writes the codes into
 * docs/reference/status-codes.md and monitoring/alerts.yml.
 */
export const PROBLEMS = {
  members: MEMBER_PROBLEMS,
  recovery: RECOVERY_PROBLEMS,
  archive: ARCHIVE_PROBLEMS,
  scheduler: SCHEDULER_PROBLEMS,
  operations: OPERATION_PROBLEMS,
  tls: TLS_PROBLEMS,
  proxies: PROXY_PROBLEMS,
  move: MOVE_PROBLEMS,
  follower: FOLLOWER_PROBLEMS,
};

type Topic = keyof typeof PROBLEMS;
export type ProblemCode = { [Name in Topic]: keyof (typeof PROBLEMS)[Name] }[Topic];

/** What the code that detects a problem returns. */
export interface Finding {
  readonly code: ProblemCode;
  readonly message: Message;
  /** Present if each member can have this problem. */
  readonly slot?: string;
}

export interface ProblemKind extends ProblemRow {
  readonly topic: Topic | null;
}

const KINDS: ReadonlyMap<string, ProblemKind> = new Map(
  (Object.keys(PROBLEMS) as Topic[]).flatMap((topic) =>
    Object.entries(PROBLEMS[topic]).map(([code, one]) => [code, { ...one, topic }] as const),
  ),
);

const OF_LATER_RELEASE = { ...row('warning', 'data', 'Warning', { meaning: '', guidance: '' }), topic: null };

export const kindOf = (code: string): ProblemKind => KINDS.get(code) ?? OF_LATER_RELEASE;

/** The colour of words that describe this problem. */
export const toneFor = (code: ProblemCode): Tone => (kindOf(code).level === 'grave' ? 'bad' : 'warning');
