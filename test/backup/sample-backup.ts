import { takeFull } from '../../src/backup/log/full.ts';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import { createFakeMember } from './fake-member.ts';
import { fixedClock, never, sampleArchive } from './sample-log.ts';

/** Creates the sample archive with one full backup. */
export async function sampleBackup(store: ArchiveStore): Promise<void> {
  const client = createFakeMember().connect('');
  await takeFull(
    { ...(await sampleArchive(store)), generation: 1, client, clock: fixedClock, reason: 'a test' },
    never,
  );
}
