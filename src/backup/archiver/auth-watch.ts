import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { AuthState, StreamClient } from '../../etcd/port.ts';
import type { FullTaker } from './full-taker.ts';

export interface AuthWatchOptions {
  /** Returns the URL of the member being watched, or `null` if no member is being watched. */
  readonly member: () => string | null;
  readonly connect: (url: string) => StreamClient;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly intervalMs: number;
  /** Returns the auth revision of the latest full backup, or `null` if that revision is unknown. */
  readonly archived: () => bigint | null;
  /** Called once for each detected change to users or roles, unless the latest full backup contains the change. */
  readonly onChange: (authRevision: bigint) => void;
  /**
   * Called when authentication is first seen enabled. That does not change the auth revision, and a full backup's
   * description does not record it. So it is also called once if authentication was enabled before the archiver started.
   */
  readonly onEnabled: () => void;
}

const REQUEST_TIMEOUT_MS = 5_000;

/**
 * Polls for changes to users and roles until `signal` aborts. Polling is needed because watches do not report these
 * changes.
 */
export async function watchAuth(options: AuthWatchOptions, signal: AbortSignal): Promise<void> {
  const { clock } = options;
  let lastSeen: bigint | null = null;
  let wasEnabled = false;
  for (;;) {
    await clock.sleep(options.intervalMs, signal);
    if (signal.aborted) return;
    const state = await authStateOf(options, signal);
    if (state === null) continue;
    const { revision: seen, isEnabled } = state;
    if (isEnabled && !wasEnabled) options.onEnabled();
    wasEnabled = isEnabled;
    const archived = options.archived();
    const before = lastSeen === null || (archived !== null && archived > lastSeen) ? archived : lastSeen;
    lastSeen = seen;
    if (before !== null && seen > before) options.onChange(seen);
  }
}

/** Asks for a full backup after each change, until `signal` aborts. */
export async function watchAuthFor(
  fulls: Pick<FullTaker, 'status' | 'needAfterAuthChange' | 'needWithAuthentication'>,
  options: Omit<AuthWatchOptions, 'archived' | 'onChange' | 'onEnabled'>,
  signal: AbortSignal,
): Promise<void> {
  const archived = (): bigint | null => {
    const authRevision = fulls.status().lastFull?.document.authRevision ?? null;
    return authRevision === null ? null : BigInt(authRevision);
  };
  const onChange = (authRevision: bigint): void => fulls.needAfterAuthChange(authRevision);
  const onEnabled = (): void => fulls.needWithAuthentication();

  await watchAuth({ ...options, archived, onChange, onEnabled }, signal);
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
