import { readFileSync } from 'node:fs';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { type EtcdEvent, readEvent } from '../src/backup/format/events.ts';

/** What etcd held after the writes of kubernetes-writes.ts. Each event is one revision, beginning with 2. */
export interface Recording {
  readonly events: readonly Uint8Array[];
  readonly snapshot: Buffer;
}

export const RECORDING: string = resolve('.cache/bench/kubernetes-writes');

/** Every later run trusts the file, so it is either complete or absent. */
export async function keepRecording(
  recording: Recording,
  writesMin: number,
  path = RECORDING,
): Promise<void> {
  const writes = recording.events.length;
  if (writes < writesMin) throw new Error(`the recording has only ${writes} of ${writesMin} writes`);

  await mkdir(dirname(path), { recursive: true });
  await writeFile(`${path}.partial`, serialize(recording));
  await rename(`${path}.partial`, path);
}

export const readRecording = (): Recording => deserialize(readFileSync(RECORDING)) as Recording;

/** The recorded puts. They are larger than zstd's window, so repeating them makes nothing easier to compress. */
export const recordedPuts = (): readonly EtcdEvent[] =>
  readRecording()
    .events.map(readEvent)
    .filter(({ type }) => type === 'put');
