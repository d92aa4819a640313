import { createHash } from 'node:crypto';
import { DeadlineError } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { untilStalled } from '../../base/stalled-stream.ts';
import { type DataFileRequest, type Members, MembersError } from '../members-port.ts';

/** A transfer of a data file fails if it makes no progress for this long. */
export const TRANSFER_STALL_MS = 30_000;

/**
 * Downloads a data file from the supervisor at `from`. The iteration ends normally only if the size and the SHA-256
 * match. Throws a {@link MembersError}, or the abort reason of `signal`.
 */
export async function* downloadDataFile(
  { members, clock }: { readonly members: Pick<Members, 'dataFile'>; readonly clock: Clock },
  file: DataFileRequest & { readonly from: string; readonly sizeBytes: number },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const chunks = untilStalled(clock, TRANSFER_STALL_MS, signal, (within) =>
    members.dataFile(file.from, file, within),
  );
  const hash = createHash('sha256');
  let sizeBytes = 0;
  try {
    for await (const chunk of chunks) {
      sizeBytes += chunk.length;
      if (sizeBytes > file.sizeBytes) break;
      hash.update(chunk);
      yield chunk;
    }
  } catch (error) {
    if (!(error instanceof DeadlineError) || signal.aborted) throw error;
    throw new MembersError('unreachable', `${file.from} has sent no data for ${TRANSFER_STALL_MS} ms`);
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
