import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { AuthState, StreamClient } from '../../etcd/port.ts';
import { afterAuthChange, withAuthentication } from '../pass/full-needs.ts';
import type { UpkeepPass } from '../pass/upkeep-pass.ts';

export interface AuthWatchOptions {
  /** Returns the URL of the member being watched, or `null` if no member is being watched. */
  readonly member: () => string | null;
  readonly connect: (url: string) => StreamClient;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly intervalMs: number;
  readonly upkeep: Pick<UpkeepPass, 'newest' | 'need'>;
}

const REQUEST_TIMEOUT_MS = 5_000;

/**
 * Asks for a full backup after each change to users or roles, until `signal` aborts. Polling is needed because watches
 * do not report these changes.
 */
export async function watchAuth(options: AuthWatchOptions, signal: AbortSignal): Promise<void> {
  const { clock, upkeep } = options;
  let lastSeen: bigint | null = null;
  let wasEnabled = false;
  for (;;) {
    await clock.sleep(options.intervalMs, signal);
    if (signal.aborted) return;
    const state = await authStateOf(options, signal);
    if (state === null) continue;
    const { revision: seen, isEnabled } = state;
    // Enabling it does not change the auth revision, and no backup records it. So each start asks once.
    if (isEnabled && !wasEnabled) upkeep.need(withAuthentication());
    wasEnabled = isEnabled;
    const authRevision = upkeep.newest?.document.authRevision ?? null;
    const archived = authRevision === null ? null : BigInt(authRevision);
    const before = lastSeen === null || (archived !== null && archived > lastSeen) ? archived : lastSeen;
    lastSeen = seen;
    if (before !== null && seen > before) upkeep.need(afterAuthChange(seen));
  }
}

async function authStateOf(options: AuthWatchOptions, signal: AbortSignal): Promise<AuthState | null> {
  const { clock, logger } = options;
  const url = options.member();
  if (url === null) return null;
  const client = options.connect(url);
  try {
    return await withDeadline(clock, REQUEST_TIMEOUT_MS, signal, (within) => client.authState(within));
  } catch (error) {
    logger.debug('failed to read the auth revision', { problem: describeError(error) });
    return null;
  } finally {
    client.close();
  }
}
