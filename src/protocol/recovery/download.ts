import { createHash } from 'node:crypto';
import { DeadlineError, orAborted, startDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { type DataFileRequest, type Members, MembersError } from '../members-port.ts';

/** A transfer of a data file fails if it makes no progress for this long. */
export const TRANSFER_STALL_MS = 30_000;
/** How often the deadline is renewed. A new deadline for every chunk would slow the transfer down. */
const RENEW_MS = 100;

/**
 * Downloads a data file from the supervisor at `from`. The iteration ends normally only if the size and the SHA-256
 * match. Throws a {@link MembersError}, or the abort reason of `signal`.
 */
export async function* downloadDataFile(
  { members, clock }: { readonly members: Pick<Members, 'dataFile'>; readonly clock: Clock },
  file: DataFileRequest & { readonly from: string; readonly sizeBytes: number },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const stop = new AbortController();
  const chunks = members.dataFile(file.from, file, stop.signal)[Symbol.asyncIterator]();
  const hash = createHash('sha256');
  let sizeBytes = 0;
  let deadline = startDeadline(clock, TRANSFER_STALL_MS, signal);
  let renewedAtMs = clock.monotonicMs();
  try {
    for (;;) {
      if (clock.monotonicMs() - renewedAtMs >= RENEW_MS) {
        deadline.release();
        deadline = startDeadline(clock, TRANSFER_STALL_MS, signal);
        renewedAtMs = clock.monotonicMs();
      }
      const next = await orAborted(deadline.signal, chunks.next());
      if (next.done === true) break;
      sizeBytes += next.value.length;
      if (sizeBytes > file.sizeBytes) break;
      hash.update(next.value);
      yield next.value;
    }
  } catch (error) {
    if (!(error instanceof DeadlineError) || signal.aborted) throw error;
    throw new MembersError('unreachable', `${file.from} has sent no data for ${TRANSFER_STALL_MS} ms`);
  } finally {
    deadline.release();
    stop.abort();
  }
  if (sizeBytes !== file.sizeBytes) {
    throw new MembersError('malformed', `${file.from} sent ${sizeBytes} bytes instead of ${file.sizeBytes}`);
  }
  const sha256 = hash.digest('hex');
  if (sha256 !== file.sha256) {
    throw new MembersError(
      'malformed',
      `${file.from} sent a file with SHA-256 ${sha256} instead of ${file.sha256}`,
    );
  }
}
