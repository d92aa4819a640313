import { beforeEach, describe, expect, test } from 'vitest';
import { beginEpoch, createArchive } from '../../src/backup/log/archive.ts';
import { LogWriter } from '../../src/backup/log/log-writer.ts';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { type ArchiveChecks, archiverProblems, createArchiveChecks } from './archive-checks.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from './memory-archive-store.ts';
import { eventsOf } from './model-backend.ts';
import type { EtcdProcess } from './model-etcd.ts';
import type { Entry, RaftNode } from './model-raft.ts';
import { createVirtualClock } from './virtual-clock.ts';

/** Each test deliberately breaks one rule and expects the checker to report it. */

const { signal } = new AbortController();
const clock = createVirtualClock();
let storage: MemoryArchiveStore;
let record: Pick<ClusterRecord, 'archive' | 'rollout'>;
let violations: string[];
let checks: ArchiveChecks;

const known = (id: string, made = true) => ({ id, place: 'the archive', made });
const rollout = (id: string) => ({ id }) as ClusterRecord['rollout'];
const published = (changes: Partial<PublishedArchive>) =>
  ({ id: 'a', archivedRevision: '0', lastFull: null, ...changes }) as PublishedArchive;

beforeEach(() => {
  storage = createMemoryArchiveStore();
  record = { archive: null, rollout: null };
  violations = [];
  checks = createArchiveChecks({
    storage: () => storage,
    record: () => record as ClusterRecord,
    onViolation: (text) => violations.push(text),
  });
});

async function makeArchive(id: string) {
  const archive = await createArchive(storage, { archiveId: id, owner: 'etcd', atMs: 1 }, signal);
  checks.written(storage, 'archive.json');
  const epoch = await beginEpoch(archive, { epoch: 1, clusterId: 'c', parent: null, atMs: 1 }, signal);
  return { archive, epoch };
}

async function openLog(at: Awaited<ReturnType<typeof makeArchive>>, generation: number) {
  const limits = { segmentBytesMax: 10_000, segmentAgeMsMax: 10_000 };
  const before = new Set(storage.objects.keys());
  const log = await LogWriter.open({ ...at, generation, writer: `w${generation}`, clock, ...limits }, signal);
  for (const key of storage.objects.keys()) if (!before.has(key)) checks.written(storage, key);
  return log;
}

function start(version: string, mode: EtcdProcess['mode'] = 'resume'): void {
  checks.started({ version, mode, commandLine: { name: 'etcd-0' }, data: { clusterId: 'c' } } as EtcdProcess);
}

function commit(key: string): void {
  checks.committed(
    { data: { clusterId: 'c' } } as RaftNode,
    { payload: { kind: 'put', key, value: 'v' } } as Entry,
  );
}

describe('the owner of the archive', () => {
  test('detects a write to the wrong archive', async () => {
    record.archive = known('ours');
    await makeArchive('theirs');
    expect(violations).toEqual([expect.stringContaining('to archive theirs, but the record refers to ours')]);
  });

  test('detects that the recorded archive was recreated', async () => {
    record.archive = known('ours', false);
    await makeArchive('ours');
    expect(violations).toEqual([]);
    record.archive = known('ours');
    storage = createMemoryArchiveStore();
    await makeArchive('ours');
    expect(violations).toEqual([expect.stringContaining('archive ours is created although the record')]);
  });

  test('detects a changed archive ID in the record', () => {
    checks.recordStored({ archive: known('a', false) } as ClusterRecord);
    checks.recordStored({ archive: known('a') } as ClusterRecord);
    checks.recordStored({ archive: known('b') } as ClusterRecord);
    expect(violations).toEqual([expect.stringMatching(/"id":"b".*, but previously referred to a/)]);
  });

  test('detects a new cluster whose storage already holds an archive', async () => {
    start('3.5.29', 'bootstrap');
    await makeArchive('ours');
    // Other members of the same cluster may start later.
    start('3.5.29', 'bootstrap');
    expect(violations).toEqual([]);
    checks.started({ version: '3.5.29', mode: 'bootstrap', data: { clusterId: 'd' } } as EtcdProcess);
    expect(violations).toEqual(['cluster d is founded, but its storage holds archive ours']);
  });
});

test('detects a segment with a lower generation than its predecessor', async () => {
  const at = await makeArchive('ours');
  await openLog(at, 2);
  const [segment = ''] = [...storage.objects.keys()].filter((key) => key.includes('/log/'));
  await openLog(at, 3);
  expect(violations).toEqual([]);
  // Simulate a delayed write by copying the generation 2 segment to a later key.
  const late = segment.replace(/\d$/, '9');
  storage.objects.set(late, storage.objects.get(segment) as Buffer);
  checks.written(storage, late);
  expect(violations).toEqual([`${late} was created by generation 2, after a segment of generation 3`]);
});

describe('a member that is upgraded to the next etcd minor version in a rollout', () => {
  const full = 'epochs/00000001/fulls/f/data';
  beforeEach(() => {
    start('3.5.29');
    record.rollout = rollout('one');
  });

  test('is accepted after a full backup for this rollout was verified', () => {
    checks.sending(full);
    checks.read(full);
    start('3.6.11');
    expect(violations).toEqual([]);
  });

  test('is reported without a full backup', () => {
    start('3.5.30');
    expect(violations).toEqual([]);
    start('3.6.11');
    expect(violations).toEqual([
      'etcd-0 is started with etcd 3.6.11 before a full backup for rollout one was verified',
    ]);
  });

  test('detects an upgrade whose full backup is unverified, damaged or too old', () => {
    checks.sending(full);
    start('3.6.11');
    checks.damaged(full);
    checks.read(full);
    expect(violations).toHaveLength(1);
    record.rollout = rollout('two');
    start('3.7.0');
    expect(violations).toHaveLength(2);
  });
});

test('detects a full backup that is called verified although it is damaged', () => {
  const lastFull = { name: 'f', revision: '1', startedAtMs: 1, sizeBytes: 1, verifiedAtMs: 2 };
  checks.published(published({ lastFull }));
  expect(violations).toEqual([]);
  checks.damaged('epochs/00000001/fulls/f/data');
  checks.published(published({ lastFull }));
  expect(violations).toEqual(['full backup f is called verified, but no recovery can use it']);
});

test('detects the compaction of unarchived revisions', () => {
  checks.published(published({ archivedRevision: '7' }));
  checks.compacted(7n);
  expect(violations).toEqual([]);
  checks.compacted(8n);
  expect(violations).toEqual(['revision 8 was compacted, but only 7 is archived']);
});

describe('the content of the archive at the end', () => {
  const change = (revision: number, key: string) => eventsOf({ revision, key, value: 'v' });

  async function write(...keys: readonly string[]) {
    const log = await openLog(await makeArchive('ours'), 1);
    record.archive = known('ours');
    await log.writeGap({ reason: 'begin', from: '1', to: '1' });
    const revisions = keys.map((key, at) => change(at + 2, key));
    await log.write({ atMs: 1, leases: [], revisions });
  }

  test('needs a full backup at which the log starts', async () => {
    commit('x');
    commit('y');
    await write('x', 'y');
    expect(await checks.atEnd()).toEqual(['no full backup has revision 1, at which the log starts']);
  });

  test('detects archived revisions that differ from the committed revisions', async () => {
    commit('x');
    commit('y');
    await write('x', 'z');
    expect(await checks.atEnd()).toContain(
      'revision 3 of the log differs from what the cluster has committed',
    );
  });

  test('detects a missing revision that was reported as archived', async () => {
    commit('x');
    await write('x');
    checks.published(published({ id: 'ours', archivedRevision: '3' }));
    expect(await checks.atEnd()).toContain('revision 3 was reported as archived, but the log ends at 2');
  });

  test('must still exist', async () => {
    record.archive = known('ours');
    expect(await checks.atEnd()).toEqual([expect.stringContaining('the storage holds null')]);
  });
});

test('the archive has settled when it follows a member and needs no full backup', () => {
  const atRest = published({ state: 'following', problem: null, fullWanted: null });
  expect(archiverProblems(null)).toEqual([]);
  expect(archiverProblems(atRest)).toEqual([]);
  expect(archiverProblems({ ...atRest, state: 'refused', problem: 'fenced' })).toEqual([
    'the archive is refused: fenced',
  ]);
  expect(archiverProblems({ ...atRest, problem: 'no full' })).toEqual([]);
  expect(archiverProblems({ ...atRest, fullWanted: 'a gap' })).toEqual([
    'the archive needs a full backup: a gap',
  ]);
});
