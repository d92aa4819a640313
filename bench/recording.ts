import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { deserialize } from 'node:v8';
import { type EtcdEvent, readEvent } from '../src/backup/format/events.ts';

/** What etcd held after the writes of kubernetes-writes.ts. Each event is one revision, beginning with 2. */
export interface Recording {
  readonly events: readonly Uint8Array[];
  readonly snapshot: Buffer;
}

export const RECORDING: string = resolve('.cache/bench/kubernetes-writes');

export const readRecording = (): Recording => deserialize(readFileSync(RECORDING)) as Recording;

/** The recorded puts. They are larger than zstd's window, so repeating them makes nothing easier to compress. */
export const recordedPuts = (): readonly EtcdEvent[] =>
  readRecording()
    .events.map(readEvent)
    .filter(({ type }) => type === 'put');
