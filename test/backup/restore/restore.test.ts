import { expect, test } from 'vitest';
import { openBackend } from '../../../src/backup/backend/backend.ts';
import { hashKv } from '../../../src/backup/backend/hash-kv.ts';
import { checkedDatabase } from '../../../src/backup/backend/snapshot-file.ts';
import { splice } from '../../../src/backup/backend/splice.ts';
import type { Proof } from '../../../src/backup/format/documents.ts';
import { fullDataKey, segmentKey } from '../../../src/backup/format/object-keys.ts';
import { type Archive, beginEpoch, type Epoch } from '../../../src/backup/log/archive.ts';
import { dropFull, type Full, takeFull } from '../../../src/backup/log/full.ts';
import { findLogEnd } from '../../../src/backup/log/log-end.ts';
import { RestoreError } from '../../../src/backup/restore/restore-error.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../../src/backup/restore/restore-target.ts';
import { restoreBySplice } from '../../../src/backup/restore/splice-restore.ts';
import { readWhole } from '../../../src/backup/store/store-port.ts';
import { verifyNewest } from '../../../src/backup/upkeep/scheduled-verification.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { synthesizeFull } from '../../../src/backup/upkeep/synthesis.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { createFakeMember } from '../fake-member.ts';
import { recordedHashes, recordedSnapshot } from '../fixtures.ts';
import { listFulls } from '../listings.ts';
import { createMemoryFile } from '../memory-file.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../sample-log.ts';

interface Place {
  readonly archive: Archive;
  readonly epoch: Epoch;
}

const SNAPSHOT = recordedSnapshot('3.5.30');
const backendOf = async (snapshot: Buffer) =>
  await openBackend(await checkedDatabase(createMemoryFile(snapshot)));
const RECORDED = await backendOf(SNAPSHOT);
const BASE = RECORDED.revision;
const HEAD = BASE + 40n;

/** Builds the expected snapshot by applying the sample revisions to the recorded etcd snapshot. */
async function snapshotAt(revision: bigint): Promise<Buffer> {
  const file = createMemoryFile();
  const batches = [{ revisions: sampleRevisions(BASE + 1n, revision), leases: [] }];
  await splice(file, { full: RECORDED, batches, revision });
  return file.bytes;
}

async function proofAt(revision: bigint, more: Partial<Proof> = {}): Promise<Proof> {
  const { hash } = await hashKv(await backendOf(await snapshotAt(revision)));
  const { compactRevision } = RECORDED;
  return {
    revision: String(revision),
    hash,
    compactRevision: String(compactRevision),
    etcdVersion: '3.5.16',
    memberId: 'f',
    atMs: 1,
    ...more,
  };
}

async function full(place: Place, snapshot: Buffer): Promise<Full> {
  const member = createFakeMember();
  member.snapshot = async function* () {
    yield await Promise.resolve(snapshot);
  };
  const shared = { ...place, generation: 1, client: member.connect('http://m0'), clock, reason: 'test' };
  return await takeFull(shared, never);
}

/** Creates an archive whose log continues the recorded etcd snapshot and contains the given hashes. */
async function archived(proofs: readonly Proof[], to = HEAD): Promise<Place> {
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  await full(place, SNAPSHOT);
  const log = await sampleWriter(place, 1, { segmentBytesMax: 6000 });
  await log.writeGap({ reason: 'begin', from: '1', to: String(BASE) });
  for (let at = BASE + 1n; at <= to; at += 1n) {
    await log.write({ atMs: Number(at), leases: [], revisions: sampleRevisions(at, at) });
    // A hash is logged slightly after the revision that it covers.
    for (const proof of proofs.filter(({ revision }) => BigInt(revision) + 2n === at))
      await log.writeProof(proof);
  }
  await log.close();
  return place;
}

async function restored(
  { archive }: Place,
  target: RestoreTarget = { kind: 'head' },
  options: { raiseBy?: bigint; acceptsMismatch?: boolean; proofsMax?: number } = {},
) {
  const work = createMemoryWorkDirectory();
  const plan = await planRestore(archive, target, { nowMs: 1e15, signal: never });
  try {
    const { report } = await restoreBySplice({
      archive,
      plan,
      work,
      signal: never,
      ...options,
    });
    const [file, ...others] = work.left();
    expect(others).toEqual([]);
    return { report, bytes: file?.bytes ?? expect.fail('there is no result') };
  } catch (error) {
    expect(work.left(), 'files left by a failed restore').toEqual([]);
    throw error;
  }
}

async function alter({ archive }: Place, key: string, at: number): Promise<void> {
  const { store } = archive;
  const bytes = await readWhole(store, key, { bytesMax: 1e9, signal: never });
  const place = (bytes.length + at) % bytes.length;
  bytes.writeUInt8(bytes.readUInt8(place) ^ 4, place);
  await store.put(key, bytes, { ifAbsent: false, signal: never });
}

test('any revision can be restored from a full backup and the log, and matches all recorded hashes', async () => {
  const proofs = [await proofAt(BASE + 10n), await proofAt(BASE + 20n), await proofAt(BASE + 30n)];
  const early = { ...(await proofAt(BASE + 15n)), compactRevision: '0' };
  const place = await archived([...proofs, early]);
  for (const [after, agreeing] of [
    [0n, 0],
    [9n, 0],
    [10n, 1],
    [29n, 2],
    [40n, 3],
  ] as const) {
    const { report, bytes } = await restored(place, { kind: 'revision', revision: BASE + after });
    expect(bytes.equals(await snapshotAt(BASE + after)), `${after}`).toBe(true);
    expect(report).toMatchObject({
      revision: `${BASE + after}`,
      headRevision: `${BASE + after}`,
      passedOver: [],
    });
    expect(report.proofs).toMatchObject({ agreeing, disagreeing: [] });
    expect(report.proofs.notComparable.length).toBe(after >= 15n ? 1 : 0);
  }
  const { report } = await restored(place);
  expect(report).toMatchObject({
    epoch: 1,
    clusterId: 'abc',
    full: { epoch: 1, revision: String(BASE) },
    atMs: Number(HEAD),
    proofs: { newestAgreeing: String(BASE + 30n) },
  });
});

test('a limit on hash comparisons selects evenly spaced hashes, including the newest', async () => {
  const proofs = await Promise.all([5n, 10n, 15n, 20n, 25n, 30n].map((after) => proofAt(BASE + after)));
  const place = await archived(proofs);
  const { report } = await restored(place, { kind: 'head' }, { proofsMax: 2 });
  expect(report.proofs).toMatchObject({ agreeing: 2, leftOut: 4, newestAgreeing: String(BASE + 30n) });
});

test('hashes of revisions within the full backup are compared too', async () => {
  const reported = Object.entries(recordedHashes('3.5.30')).flatMap(([revision, recorded]) =>
    recorded === null || revision === '0' || BigInt(revision) <= RECORDED.compactRevision
      ? []
      : [{ revision, ...recorded, etcdVersion: '3.5.30', memberId: 'f', atMs: 1 }],
  );
  expect(reported.length).toBeGreaterThan(1);
  const place = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  const log = await sampleWriter(place, 1, { segmentBytesMax: 6000 });
  await log.writeGap({ reason: 'begin', from: '1', to: '1' });
  for (let at = 2n; at <= BASE + 5n; at += 1n) {
    await log.write({ atMs: 1, leases: [], revisions: sampleRevisions(at, at) });
    for (const proof of reported.filter(({ revision }) => BigInt(revision) + 2n === at))
      await log.writeProof(proof);
  }
  await log.close();
  await full(place, SNAPSHOT);
  const { report } = await restored(place);
  expect(report.proofs).toMatchObject({ agreeing: reported.length, disagreeing: [], notComparable: [] });
});

test('a restore with a revision bump has the same data and still passes verification', async () => {
  const place = await archived([await proofAt(BASE + 10n)]);
  const { report, bytes } = await restored(place, { kind: 'head' }, { raiseBy: 1_000_000n });
  expect(report).toMatchObject({
    revision: String(HEAD),
    headRevision: String(HEAD + 1_000_000n),
    proofs: { agreeing: 1 },
  });
  const backend = await backendOf(Buffer.from(bytes));
  expect([backend.revision, backend.compactRevision]).toEqual([HEAD + 1_000_000n, HEAD + 1_000_000n]);
});

test('a hash mismatch fails the restore and lists known etcd bugs, unless mismatches are accepted', async () => {
  const place = await archived([
    await proofAt(BASE + 10n),
    await proofAt(BASE + 20n, { hash: 1, etcdVersion: '3.4.23' }),
  ]);
  await expect(restored(place)).rejects.toMatchObject({
    code: 'disproved',
    message: expect.stringMatching(/etcd 3\.4\.23\) reported hash 1 .* may miss a delete event .*#18089/),
    hint: expect.stringContaining(`Restore to revision ${BASE + 10n}, the latest verified revision`),
  });
  await restored(place, { kind: 'revision', revision: BASE + 19n });
  const { report, bytes } = await restored(place, { kind: 'head' }, { acceptsMismatch: true });
  expect(bytes.equals(await snapshotAt(HEAD))).toBe(true);
  expect(report.proofs).toMatchObject({ agreeing: 1, disagreeing: [{ proof: { hash: 1 } }] });
  expect(await verified(place)).toMatchObject({
    revision: String(HEAD),
    proofsCompared: 2,
    lost: { from: String(BASE + 11n), to: String(BASE + 20n) },
    problems: [expect.stringContaining('reported hash 1')],
  });
});

test('a restore falls back to the previous full backup after damage or a hash mismatch', async () => {
  const place = await archived([await proofAt(HEAD - 4n)]);
  const newer = await full(place, await snapshotAt(BASE + 20n));
  expect((await restored(place)).report.full).toMatchObject({ name: newer.name });
  const key = fullDataKey(1, newer.name);
  for (const at of [5000, -5]) {
    await alter(place, key, at);
    const { report, bytes } = await restored(place);
    expect(report).toMatchObject({
      full: { revision: String(BASE) },
      passedOver: [{ full: newer.name, why: expect.stringContaining(key) }],
    });
    expect(bytes.equals(await snapshotAt(HEAD))).toBe(true);
    expect((await verified(place)).problems).toEqual([expect.stringContaining(`full backup ${newer.name}`)]);
    await alter(place, key, at);
  }
  // Simulate a member whose data has diverged from the cluster.
  const wrong = createMemoryFile();
  const revisions = sampleRevisions(BASE + 1n, BASE + 30n).map(({ revision, events }) => ({
    revision,
    events: [...events].slice(0, 1),
  }));
  await splice(wrong, { full: RECORDED, batches: [{ revisions, leases: [] }], revision: null });
  const corrupt = await full(place, wrong.bytes);
  const { report } = await restored(place);
  expect(report).toMatchObject({
    full: { name: newer.name },
    passedOver: [{ full: corrupt.name, why: expect.stringContaining('the restored data has') }],
    proofs: { agreeing: 1, disagreeing: [] },
  });
});

test('a full backup built from an older backup and the log is equivalent to a member’s snapshot', async () => {
  const place = await archived([await proofAt(BASE + 20n)]);
  const [base] = await listFulls(place.archive, place.epoch, never);
  const work = createMemoryWorkDirectory();
  const shared = { archive: place.archive, work, epoch: null, clock, signal: never };
  const made = await synthesizeFull(shared);
  expect(work.left()).toEqual([]);
  expect(made.document).toMatchObject({
    revision: String(HEAD),
    memberId: base?.document.memberId,
    authRevision: base?.document.authRevision,
    madeFrom: base?.name,
  });
  // The log has no new revisions, so no further backup is created.
  expect(await synthesizeFull(shared)).toEqual(made);
  // The synthesized backup must be restorable without its source, and the log must continue from it.
  await dropFull(place.archive, base ?? expect.fail('no full backup'), never);
  const log = await sampleWriter(place, 2);
  for (let at = HEAD + 1n; at <= HEAD + 5n; at += 1n) {
    await log.write({ atMs: Number(at), leases: [], revisions: sampleRevisions(at, at) });
  }
  await log.close();
  for (const revision of [HEAD, HEAD + 3n]) {
    const { report, bytes } = await restored(place, { kind: 'revision', revision });
    expect(report.full.name).toBe(made.name);
    const [mine, whole] = [await backendOf(bytes), await backendOf(await snapshotAt(revision))];
    expect(await hashKv(mine)).toEqual(await hashKv(whole));
  }
  await expect(restored(place, { kind: 'revision', revision: HEAD - 1n })).rejects.toMatchObject({
    code: 'unreachable',
  });
});

test('no full backup is synthesized if a hash does not match', async () => {
  const place = await archived([{ ...(await proofAt(BASE + 20n)), hash: 1 }]);
  const shared = { archive: place.archive, work: createMemoryWorkDirectory(), epoch: null, clock };
  await expect(synthesizeFull({ ...shared, signal: never })).rejects.toMatchObject({ code: 'disproved' });
  expect(await listFulls(place.archive, place.epoch, never)).toHaveLength(1);
});

test('a restore from a damaged log reports the last readable revision', async () => {
  const place = await archived([]);
  await alter(place, segmentKey(1, 3), -200);
  await expect(restored(place)).rejects.toMatchObject({
    code: 'unreachable',
    message: expect.stringMatching(
      /^the log cannot be read beyond revision \d+: .*log\/000000000\/000000000003/,
    ),
  });
  const { problems, revision } = await verified(place);
  expect([revision, problems.length]).toEqual(['0', 1]);
  const last = BigInt(/beyond revision (\d+)/.exec(problems[0] ?? '')?.[1] ?? 0);
  const { bytes } = await restored(place, { kind: 'revision', revision: last });
  expect(bytes.equals(await snapshotAt(last))).toBe(true);
});

test('verifying an archive test-restores every full backup up to the next intact one', async () => {
  const place = await archived([await proofAt(BASE + 10n), await proofAt(BASE + 20n, { hash: 1 })]);
  const newer = await full(place, await snapshotAt(BASE + 15n));
  const damaged = await full(place, await snapshotAt(BASE + 16n));
  await alter(place, fullDataKey(1, damaged.name), 5000);
  const work = createMemoryWorkDirectory();
  const { epochs, problems } = await verifyArchive(place.archive, { work, signal: never });
  expect(work.left()).toEqual([]);
  expect(epochs[0]?.restorable).toMatchObject([
    { toRevision: String(HEAD), proofs: { agreeing: 1 } },
    { full: newer.name, toRevision: String(HEAD), proofs: { agreeing: 1 } },
  ]);
  expect(problems.map(({ problem }) => problem)).toEqual([
    expect.stringContaining(damaged.name),
    expect.stringContaining('reported hash 1'),
  ]);
  const survey = await surveyArchive(place.archive, never);
  expect(survey.epochs[0]?.restorable).toMatchObject([
    { from: String(BASE), to: String(HEAD), toMs: Number(HEAD) },
  ]);
});

test('an epoch without a full backup is verified using its parent’s backup', async () => {
  const place = await archived([]);
  const { position } = await findLogEnd(place.archive, place.epoch, never);
  const logEnd = { ...position, lastRevision: String(position.lastRevision) };
  const parent = { epoch: 1, forkRevision: String(HEAD), logEnd };
  const epoch = await beginEpoch(place.archive, { epoch: 2, clusterId: 'abc', parent, atMs: 3 }, never);
  const log = await sampleWriter({ ...place, epoch }, 2);
  await log.write({ atMs: 1, leases: [], revisions: sampleRevisions(HEAD + 1n, HEAD + 9n) });
  await log.writeProof(await proofAt(HEAD + 9n));
  await log.writeProof(await proofAt(HEAD + 9n, { hash: 2, memberId: 'e' }));
  await log.close();
  const work = createMemoryWorkDirectory();
  const { problems } = await verifyArchive(place.archive, { work, signal: never });
  expect(problems).toMatchObject([{ problem: expect.stringContaining('reported hash 2') }]);
});

async function verified({ archive }: Place) {
  const work = createMemoryWorkDirectory();
  const result = await verifyNewest(archive, { work, nowMs: 1e15, signal: never });
  expect(work.left()).toEqual([]);
  return result;
}

test('a verification for which there is no room writes nothing, and has no result', async () => {
  const { archive } = await archived([]);
  const work = { ...createMemoryWorkDirectory(), newFile: () => expect.unreachable('a file was created') };
  const assertRoom = (sizeBytes: number) => Promise.reject(new RestoreError('no-room', `needs ${sizeBytes}`));

  const verifying = verifyNewest(archive, { work, assertRoom, nowMs: 1e15, signal: never });
  await expect(verifying).rejects.toThrow(/^needs [1-9]\d+$/);
});

test('verification passes for an intact archive and fails without a full backup', async () => {
  const proof = await proofAt(BASE + 10n);
  expect(await verified(await archived([proof]))).toEqual({
    revision: String(HEAD),
    proofsCompared: 1,
    problems: [],
    lost: null,
  });
  const empty = await sampleArchive(createMemoryArchiveStore({ grows: true }));
  expect(await verified(empty)).toMatchObject({
    revision: '0',
    problems: [expect.stringContaining('there is no full backup')],
  });
});
