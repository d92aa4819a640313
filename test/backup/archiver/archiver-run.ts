import type { Archiver } from '../../../src/backup/archiver/archiver.ts';
import type { Archive, Epoch } from '../../../src/backup/log/archive.ts';
import type { ArchiveStore } from '../../../src/backup/store/store-port.ts';
import type { FlatOptions } from '../../archive/archiving.ts';
import { archiveEtcd } from '../../archive/archiving.ts';
import type { FakeMember } from '../fake-member.ts';
import { readBackOnly } from '../test-restores.ts';

/** An archiver that a test runs. */
export interface Run {
  readonly archiver: Archiver;
  readonly stop: () => Promise<void>;
}
export interface Place {
  readonly archive: Archive;
  readonly epoch: Epoch;
}

/** Overrides for the default archiver options. */
export type RunOptions = Partial<
  Pick<
    FlatOptions,
    | 'clock'
    | 'generation'
    | 'limits'
    | 'fullSchedule'
    | 'retain'
    | 'verification'
    | 'spool'
    | 'connect'
    | 'testRestore'
    | 'testsAtOnce'
  >
> & { readonly store?: ArchiveStore };

export function start(member: FakeMember, { archive, epoch }: Place, options: RunOptions = {}): Run {
  const { store = archive.store, limits, ...more } = options;
  const over = new AbortController();
  const archiver = archiveEtcd(
    { archive: { ...archive, store }, epoch },
    'http://m0',
    {
      connect: (url) => member.connect(url),
      limits: { segmentMs: 0, segmentBytesMax: 20_000, ...limits },
      testRestore: readBackOnly,
      ...more,
    },
    over.signal,
  );
  return {
    archiver,
    stop: async () => {
      over.abort();
      await archiver.ended;
    },
  };
}
