import { findWriter, WATCH_MS, WATCH_MS_MAX } from '../../archiving/living-writer.ts';
import { ArchiveError, isDamage } from '../../backup/errors.ts';
import { type Archive, scanEpochs } from '../../backup/log/archive.ts';
import { readSign } from '../../backup/log/sign-of-life.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { DeadlineError, withDeadline } from '../../base/deadline.ts';
import { formatAge } from '../../base/duration.ts';
import type { Clock } from '../../base/ports.ts';

/**
 * Rejects if a running scheduler or follower writes to the target of a copy (rule H8). Signs of life are not copied, so a target
 * that no scheduler has used needs no watch. The time in a sign decides nothing (rule H2).
 */
export async function refuseIfInUse(
  target: Archive,
  { clock, onWait }: { readonly clock: Clock; readonly onWait: (reason: string) => void },
  signal: AbortSignal,
): Promise<void> {
  const hasSign = await readSign(target, signal).then(
    (sign) => sign !== null,
    (error: unknown) => isDamage(error) || Promise.reject(error),
  );
  if (!hasSign) return;

  const { place } = target.store;
  const epoch = (await scanEpochs(target, signal)).sound.at(-1)?.document.epoch ?? 0;
  const onWatch = (): void =>
    onWait(
      `watching ${place} for ${formatAge(WATCH_MS)}, in case a scheduler or follower still writes there`,
    );
  const written = await withDeadline(clock, WATCH_MS_MAX, signal, (within) =>
    findWriter({ archives: [target], epoch, clock, onWatch }, within),
  ).catch((error: unknown) => {
    if (!(error instanceof DeadlineError)) throw error;
    throw new ArchiveStoreError(
      'unavailable',
      `cannot tell whether a scheduler or follower writes to ${place}`,
      {
        hint: 'The location has stopped answering. Repair it, and try again.',
      },
    );
  });
  if (written === null) return;

  throw new ArchiveError('other-owner', `a running scheduler or follower writes to ${place}`, {
    hint: 'It keeps its backup locations up to date itself. Copy to another location, or stop it first.',
  });
}
