import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import { type EtcdBackend, openBackend } from '../../../src/backup/backend/backend.ts';
import { checkStructure } from '../../../src/backup/backend/check-structure.ts';
import { checkedDatabase } from '../../../src/backup/backend/snapshot-file.ts';
import { buildDataFile } from '../../../src/backup/recovery/build.ts';
import type { BuildPorts, SalvageExtent } from '../../../src/backup/recovery/build-ports.ts';
import { type BuildSource, type DataFile, dataFileSchema } from '../../../src/protocol/recovery/jobs.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createMemoryFile, type MemoryFile } from '../memory-file.ts';
import { never } from '../sample-log.ts';

export interface BuildInputs extends Partial<BuildPorts> {
  /** The backend that each kind of salvage yields. */
  readonly salvaged?: Readonly<Record<SalvageExtent, Buffer>>;
  readonly raiseAbove?: string;
}
export interface Built extends DataFile {
  readonly bytes: Buffer;
  readonly backend: EtcdBackend;
  /** Where each work file came from, in order. */
  readonly files: readonly (SalvageExtent | 'empty')[];
}

/** Runs the `build` job, and checks the properties that every data file must have. */
export async function buildInMemory(
  source: BuildSource,
  { salvaged, raiseAbove, ...ports }: BuildInputs,
): Promise<Built> {
  const files: Built['files'][number][] = [];
  let file = createMemoryFile();
  const replace = async (origin: Built['files'][number], bytes?: Buffer): Promise<MemoryFile> => {
    await file.truncate(0);
    files.push(origin);
    file = createMemoryFile(bytes);
    return file;
  };
  const result = await buildDataFile(
    { source, raiseAbove: raiseAbove ?? null },
    {
      salvage: async (extent) => ({
        file: await replace(extent, salvaged?.[extent]),
        committedRevision: (await openBackend(createMemoryFile(salvaged?.committed))).revision,
      }),
      emptyFile: async () => await replace('empty'),
      archive: createMemoryArchiveStore({ grows: true }),
      initialSnapshot: () => expect.fail('there is no initial snapshot'),
      disk: { epoch: 1, clusterId: 'abc' },
      etcdVersion: '3.7.5',
      quotaBytes: 2 ** 30,
      nowMs: 1e15,
      onProgress: () => undefined,
      signal: never,
      ...ports,
    },
  );
  const backend = await openBackend(await checkedDatabase(file));
  await checkStructure(backend);
  expect(dataFileSchema.parse(result)).toMatchObject({
    sha256: createHash('sha256').update(file.bytes).digest('hex'),
    sizeBytes: file.sizeBytes,
    headRevision: String(backend.revision),
  });
  expect([await backend.members(), await backend.alarms()]).toEqual([[], []]);
  return { ...result, bytes: file.bytes, backend, files };
}
