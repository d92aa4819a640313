import { type Archiver, startArchiver } from '../../src/backup/archiver/archiver.ts';
import type { ArchiverOptions } from '../../src/backup/archiver/archiver-options.ts';
import { type Archive, beginEpoch, createArchive, type Epoch } from '../../src/backup/log/archive.ts';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createSystemIds } from '../../src/runtime/machine/ids.ts';
import { never } from '../backup/sample-log.ts';
import { testRestoreInMemory } from '../backup/test-restores.ts';
import { silentLogger } from '../silent-logger.ts';
import { clock } from '../wait.ts';

const http = createHttpTransport();

export interface ArchiveTarget {
  readonly archive: Archive;
  readonly epoch: Epoch;
}

/** All options of an archiver, on one level. */
export type FlatOptions = ArchiverOptions['source'] &
  ArchiverOptions['target'] &
  ArchiverOptions['policy'] &
  Omit<ArchiverOptions, 'source' | 'target' | 'policy'>;

/** Starts an archiver. Spooling, scheduled backups, pruning and verification are disabled by default. */
export function archiveEtcd(
  target: ArchiveTarget,
  url: string,
  options: Partial<FlatOptions>,
  signal: AbortSignal,
): Archiver {
  const all: FlatOptions = {
    ...target,
    generation: 1,
    members: () => Promise.resolve([{ url }]),
    connect: (member) => createStreamClient({ url: member }, clock, http),
    clock,
    ids: createSystemIds(),
    logger: silentLogger,
    spool: null,
    fullSchedule: null,
    retain: null,
    verification: null,
    testRestore: testRestoreInMemory,
    ...options,
  };
  return startArchiver({ ...all, source: all, target: all, policy: all }, signal);
}

export async function createArchiveTarget(store: ArchiveStore, clusterId: string): Promise<ArchiveTarget> {
  const archive = await createArchive(store, { archiveId: 'a1', owner: 'etcd', atMs: 1 }, never);
  const epoch = await beginEpoch(archive, { epoch: 1, clusterId, parent: null, atMs: 2 }, never);
  return { archive, epoch };
}
