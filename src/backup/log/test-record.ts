import * as z from 'zod';
import { uint64Text } from '../../protocol/identifiers.ts';
import { decodeDocument, encodeDocument } from '../format/documents.ts';
import { TESTS_KEY } from '../format/object-keys.ts';
import { ArchiveStoreError, readWhole } from '../store/store-port.ts';
import { type Archive, reopenArchive } from './archive.ts';

const FORMAT = 'etcd-mesos tests';
const BYTES_MAX = 1024 * 1024;
const PROBLEMS_MAX = 50;
const PROBLEM_CHARACTERS_MAX = 1500;

const testSchema = z.strictObject({
  atMs: z.number(),
  /** The name of the new full backup that was tested, or `null` if it was the newest revision. */
  full: z.string().nullable(),
  revision: uint64Text,
  proofsCompared: z.number().int().min(0),
  problems: z.array(z.string()).readonly(),
});
export type RestoreTest = z.infer<typeof testSchema>;

const recordSchema = z.strictObject({
  epoch: z.number().int().min(1),
  /** The last test of a full backup and the last test of the newest revision, in the order in which they ran. */
  tests: z.array(testSchema).readonly(),
  /** The next scheduled test is the first one after this time. `null` if there is no schedule. */
  countedFromMs: z.number().nullable(),
  /** Why the last attempt to test the newest revision had no result. */
  obstacle: z.string().nullable(),
});
/** What a scheduler must know of its predecessors' test restores. It is kept in the archive, which outlives the state. */
export type TestRecord = z.infer<typeof recordSchema>;

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  record: recordSchema,
});

/** Returns `null` if there is none. Rejects with an `ArchiveError` if it is damaged. */
export async function readTestRecord({ store }: Archive, signal: AbortSignal): Promise<TestRecord | null> {
  try {
    const bytes = await readWhole(store, TESTS_KEY, { bytesMax: BYTES_MAX, signal });
    return decodeDocument(documentSchema, TESTS_KEY, bytes).record;
  } catch (error) {
    if (error instanceof ArchiveStoreError && error.code === 'not-found') return null;
    throw error;
  }
}

export async function putTestRecord(archive: Archive, whole: TestRecord, signal: AbortSignal): Promise<void> {
  const cut = (text: string): string => text.slice(0, PROBLEM_CHARACTERS_MAX);
  const record: TestRecord = {
    ...whole,
    tests: whole.tests.map((test) => ({ ...test, problems: test.problems.slice(0, PROBLEMS_MAX).map(cut) })),
    obstacle: whole.obstacle && cut(whole.obstacle),
  };
  // The directory may have been emptied, or replaced by a different mount.
  await reopenArchive(archive, signal);
  const bytes = encodeDocument({ format: FORMAT, version: 1, record });
  await archive.store.put(TESTS_KEY, bytes, { ifAbsent: false, signal });
}
