import type { CreateSnapshotFile } from '../../../src/backup/snapshot/local-snapshot.ts';
import {
  type ArchiveStore,
  ArchiveStoreError,
  type ObjectContent,
  type PutOptions,
  partsOf,
} from '../../../src/backup/store/store-port.ts';
import type { Clock } from '../../../src/base/ports.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import { createMemoryArchiveStore } from '../memory-archive-store.ts';

export const AILMENTS = ['hangs', 'crawls', 'is full', 'fails'] as const;
export type Ailment = (typeof AILMENTS)[number];

export const DISKS = ['has room', 'has no room', 'fills up', 'hangs'] as const;
export type Disk = (typeof DISKS)[number];

const SLICE_BYTES = 64 * 1024;
/** 64 KiB a second. */
const CRAWL_MS = 1_000;
const FILLED_BYTES = 2 * 1024 * 1024;

/** A bucket whose writes can ail at any byte. Like a hard mount, it ignores every abort while it hangs. */
export class AilingStore {
  readonly store: ArchiveStore;
  ailment: Ailment | null = null;
  /** Called before each slice of a full backup, with the bytes that were sent before. */
  onUpload: ((sentBytes: number) => void) | null = null;
  /** It has room for the log, but for no larger object than this. */
  backupBytesMax = Number.POSITIVE_INFINITY;
  /** When it last took a byte of a full backup. */
  sentAtMs = 0;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    const memory = createMemoryArchiveStore({ grows: false });
    this.#clock = clock;
    this.store = {
      ...memory,
      put: (key, content, options) => memory.put(key, this.#send(content, options), options),
    };
  }

  async *#send(content: ObjectContent, { onSent }: PutOptions): AsyncGenerator<Uint8Array> {
    let sentBytes = 0;

    for await (const part of partsOf(content)) {
      for (let at = 0; at < part.byteLength; at += SLICE_BYTES) {
        if (!(content instanceof Uint8Array)) this.onUpload?.(sentBytes + at);
        await this.#suffer();
        if (!(content instanceof Uint8Array)) this.sentAtMs = this.#clock.monotonicMs();
        onSent?.();
      }
      sentBytes += part.byteLength;
      if (sentBytes > this.backupBytesMax) throw new ArchiveStoreError('full', 'the store has no space');
      yield part;
    }
  }

  async #suffer(): Promise<void> {
    while (this.ailment === 'hangs') await this.#clock.sleep(CRAWL_MS);

    if (this.ailment === 'crawls') await this.#clock.sleep(CRAWL_MS);
    if (this.ailment === 'is full') throw new ArchiveStoreError('full', 'the store has no space');
    if (this.ailment === 'fails') throw new ArchiveStoreError('unavailable', 'the store has failed');
  }
}

/** The archiver's own disk. */
export function createDisk(disk: Disk): { readonly create: CreateSnapshotFile; filesLeft(): number } {
  const work = createMemoryWorkDirectory();

  const create: CreateSnapshotFile = async () => {
    if (disk === 'has no room') throw new Error('no room');
    const file = await work.newFile('full');

    const writeAt: typeof file.writeAt = async (bytes, offset) => {
      if (disk === 'hangs') await new Promise(() => undefined);
      if (disk === 'fills up' && offset >= FILLED_BYTES) throw new Error('ENOSPC');
      await file.writeAt(bytes, offset);
    };
    return { ...file, writeAt };
  };
  return { create, filesLeft: () => work.left().length };
}
