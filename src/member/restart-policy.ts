import { backoffMs } from '../base/backoff.ts';
import type { ProcessExit } from '../base/ports.ts';

/** Bounds of the exponential restart backoff. The first restart happens immediately. */
const RESTART_FIRST_MS = 250;
const RESTART_MAX_MS = 30_000;
/** The restart backoff is reset once etcd has been serving for this long. */
const STABLE_MS = 60_000;

export type ExitDecision =
  | { readonly kind: 'removed' }
  | { readonly kind: 'down' }
  | { readonly kind: 'restart'; readonly afterMs: number; readonly failures: number };

/** Decides whether to restart etcd after it has exited. */
export function decideRestart(seen: {
  readonly exit: ProcessExit;
  /** True if etcd logged that this member was removed from the cluster. */
  readonly loggedRemoval: boolean;
  /** True if the supervisor asked etcd to stop. */
  readonly stopping: boolean;
  /** How long etcd had been serving before it exited. */
  readonly servedMs: number;
  /** The number of consecutive failures before this exit. */
  readonly failures: number;
}): ExitDecision {
  // Exit code 0 means that the member was removed. After a normal stop with SIGTERM, there is no exit code.
  if (seen.exit.code === 0 || seen.loggedRemoval) return { kind: 'removed' };
  if (seen.stopping) return { kind: 'down' };
  const failures = seen.servedMs >= STABLE_MS ? 0 : seen.failures;
  const afterMs = backoffMs(failures, RESTART_FIRST_MS, RESTART_MAX_MS);
  return { kind: 'restart', afterMs, failures: failures + 1 };
}
