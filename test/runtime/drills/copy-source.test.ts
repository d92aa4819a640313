import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { takeFull } from '../../../src/backup/log/full.ts';
import { describeError } from '../../../src/base/errors.ts';
import { openDirectoryArchiveStore } from '../../../src/runtime/archive/directory-archive-store.ts';
import { type Original, readOriginal } from '../../../src/runtime/drills/copy-original.ts';
import { findSource, type SourceRequest } from '../../../src/runtime/drills/copy-source.ts';
import { createFakeMember } from '../../backup/fake-member.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../../backup/sample-log.ts';
import { sampleView } from '../../framework/sample-view.ts';
import { clock } from '../../wait.ts';

const root = mkdtempSync(join(tmpdir(), 'etcd-mesos-source-'));
const intact = join(root, 'archive');
/** Segment n holds the revisions 10 n + 1 to 10 n + 10. The full backup is at revision 10. */
const SEGMENTS = 6;

beforeAll(async () => {
  const place = await sampleArchive(await openDirectoryArchiveStore(intact, { readOnly: false }));
  const member = createFakeMember();
  member.write(9);
  await takeFull({ ...place, generation: 1, client: member.connect(''), clock, reason: 'a test' }, never);
  // Each write starts a segment.
  const log = await sampleWriter(place, 1, { segmentBytesMax: 0 });
  await log.writeGap({ reason: 'begin', from: '1', to: '10' });
  for (let first = 11n; first <= 10 * SEGMENTS + 1; first += 10n)
    await log.write({ atMs: 1000, leases: [], revisions: sampleRevisions(first, first + 9n) });
  await log.close();
});
afterAll(() => rmSync(root, { recursive: true }));

function altered(fromEnd: number, change: (segment: string) => void): string {
  const archive = mkdtempSync(join(root, 'altered-'));
  cpSync(intact, archive, { recursive: true });
  change(join(archive, globSync('epochs/*/log/*/*', { cwd: archive }).sort().at(-fromEnd) ?? ''));
  return archive;
}

/** Resolves with the notes. */
async function copy(request: SourceRequest, original?: Original): Promise<readonly string[]> {
  const source = await findSource(request, original ?? (await readOriginal(null)), never);
  const notes: string[] = [];
  await source?.copyTo(mkdtempSync(join(root, 'copy-')), (line) => notes.push(line));
  return notes;
}

/** A scheduler that has archived everything up to revision 70 in this place. */
async function schedulerWith(archive: string, id = 'a1'): Promise<Original> {
  const view = { ...sampleView(), archive: { id, archivedRevision: '70' } } as Original['view'];
  return { ...(await readOriginal(null)), archive: { archive }, view };
}

test('an intact archive is copied without a remark', async () => {
  expect(await copy({}, await schedulerWith(intact))).toEqual([]);
});

test.each([2, 3, 4, 5])('a missing segment is found %i from the end', async (fromEnd) => {
  const error: unknown = await copy({ archive: altered(fromEnd, rmSync) }).catch((found: unknown) => found);
  expect(error).toMatchObject({ code: 'archive-damaged' });
  expect(describeError(error)).toMatch(
    new RegExp(`revisions? (${71 - 10 * fromEnd}|${70 - 10 * fromEnd})\\b`),
  );
});

test.each([1, 3])('a changed byte is found in the segment %i from the end', async (fromEnd) => {
  const archive = altered(fromEnd, (segment) => {
    const bytes = readFileSync(segment);
    const at = Math.floor(bytes.length * 0.7);
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    writeFileSync(segment, bytes);
  });
  await expect(copy({ archive })).rejects.toMatchObject({ code: 'archive-damaged' });
});

test('a lost last segment fails the cluster’s own archive, but a mirror may be behind', async () => {
  const archive = altered(1, rmSync);
  await expect(copy({}, await schedulerWith(archive))).rejects.toThrow('revisions 61 to 70 were archived');
  expect(await copy({ archive }, await schedulerWith(intact))).toEqual([
    expect.stringContaining('lacks revisions 61 to 70'),
  ]);
});

test('the scheduler’s archive is never silently replaced by no data, or by another archive at its path', async () => {
  const unreadable = { code: 'source-unreadable', hint: expect.stringContaining('--empty') };
  await expect(copy({}, await schedulerWith(join(root, 'elsewhere')))).rejects.toMatchObject(unreadable);
  await expect(copy({}, await schedulerWith(intact, 'another'))).rejects.toMatchObject(unreadable);
  await expect(copy({ snapshot: intact })).rejects.toMatchObject(unreadable);
});
