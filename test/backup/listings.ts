import { type Archive, type Epoch, scanEpochs } from '../../src/backup/log/archive.ts';
import { type Full, scanFulls } from '../../src/backup/log/full.ts';

/** Lists all epochs, oldest first. Rejects if one is damaged. */
export async function listEpochs(archive: Archive, signal: AbortSignal): Promise<readonly Epoch[]> {
  const { sound, damaged } = await scanEpochs(archive, signal);
  if (damaged[0] !== undefined) throw damaged[0].error;
  return sound;
}

/** Lists an epoch's full backups, oldest first. Rejects if one is damaged. */
export async function listFulls(
  archive: Archive,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<readonly Full[]> {
  const { sound, damaged } = await scanFulls(archive, epoch, signal);
  if (damaged[0] !== undefined) throw damaged[0].error;
  return sound;
}
