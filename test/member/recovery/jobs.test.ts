import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { SalvageError } from '../../../src/backup/recovery/salvage-error.ts';
import { CHECK_VALID_MS } from '../../../src/member/recovery/data-file.ts';
import { READERS_MAX } from '../../../src/member/recovery/data-file-server.ts';
import type { JobWork } from '../../../src/member/recovery/job-runner.ts';
import { createJobWork } from '../../../src/member/recovery/job-work.ts';
import type { RecoveryDisk } from '../../../src/member/recovery/recovery-disk.ts';
import type { Members } from '../../../src/protocol/members-port.ts';
import { TRANSFER_STALL_MS } from '../../../src/protocol/recovery/download.ts';
import { type Job, type JobStatus, NO_RECOVERY_WORK } from '../../../src/protocol/recovery/jobs.ts';
import { signTicket, TICKET_LIFETIME_MS, type TicketGrant } from '../../../src/protocol/recovery/ticket.ts';
import { fingerprint } from '../../../src/runtime/machine/file-hash.ts';
import { recordedSnapshot } from '../../backup/fixtures.ts';
import { createMemoryRecoveryDisk, type ModelData } from '../../sim/memory-recovery-disk.ts';
import {
  createModelWorld,
  key,
  launch,
  type ModelWorld,
  peerUrl,
  type RunningSupervisor,
  starts,
} from '../model-member.ts';
import { accessWith, BUILD, discard, NEW_TOKEN, READ_LOG, runJob, START_DRAFT } from './job-orders.ts';

const content = Buffer.alloc(1_200_000, 'data file');
const sha256 = createHash('sha256').update(content).digest('hex');
const FETCH: Job = { kind: 'fetch', from: 'http://builder', sha256, sizeBytes: content.length };
const DRAFT: Job = {
  kind: 'write-draft',
  sha256,
  epoch: 2,
  attempt: 1,
  token: NEW_TOKEN,
  members: [{ name: 'etcd-0', peerUrl }],
};
const LOG = {
  reading: { last: { term: '2', index: '12' }, damage: null },
  clusterId: 'abc',
  memberId: 'f1',
};
const NEW_IDS = { clusterId: 'def', memberId: 'f2' };

let world: ModelWorld;
let member: RunningSupervisor;
let model: ModelData;
let builder: Pick<Members, 'dataFile'>;
let freeBytes: number;
let stampOfFile: RecoveryDisk['stampOfFile'] | undefined;
/** A supervisor loads it once. */
let work: JobWork | undefined;

beforeEach(async () => {
  freeBytes = 2 ** 30;
  model = {
    readLog: async () => LOG,
    salvage: async () => ({ bytes: recordedSnapshot('3.5.30').subarray(0, -32), committedRevision: 1n }),
    writeDraft: async () => NEW_IDS,
    writeTrial: async () => expect.unreachable(),
  };
  builder = { dataFile: () => ReadableStream.from([content]) };
  stampOfFile = undefined;
  work = undefined;
  world = createModelWorld(async () => {
    work ??= createJobWork({
      disk: {
        ...createMemoryRecoveryDisk(world.disk, model),
        freeBytes: async () => freeBytes,
        ...(stampOfFile && { stampOfFile }),
      },
      members: builder,
      http: { request: async () => expect.unreachable('these jobs need no scheduler') },
      clock: world.clock,
      launch,
      etcdVersion: '3.5.30',
    });
    return work;
  });
  member = await world.start();
});

const recovery = () => member.status().recovery ?? expect.unreachable();
const begin = async (job: Job, ticket = '') => await member.give(runJob(job), { access: accessWith(ticket) });

async function run(job: Job, ticket = ''): Promise<JobStatus | null> {
  await begin(job, ticket);
  await world.clock.runUntil(() => recovery().job?.state !== 'running', 2 * TRANSFER_STALL_MS);
  return recovery().job;
}

async function restart(): Promise<void> {
  member.stop.abort();
  await world.clock.during(member.ended);
  work = undefined;
  member = await world.start();
}

async function writeDraft(): Promise<void> {
  for (const job of [READ_LOG, FETCH, DRAFT]) expect(await run(job)).toMatchObject({ state: 'done' });
  world.etcd.serves = false;
}

/** Makes the builder send half of the file and then nothing. */
function stall(): void {
  builder.dataFile = async function* () {
    yield content.subarray(0, content.length / 2);
    await new Promise(() => {});
  };
}

describe('read-log', () => {
  test('stops etcd, which other jobs do not', async () => {
    await member.bootstrap();
    expect(await run(FETCH)).toMatchObject({
      state: 'failed',
      problem: expect.stringContaining('etcd is running'),
    });
    expect(member.status().phase).toBe('running');
    expect(await run(READ_LOG)).toMatchObject({ state: 'done', result: { log: LOG.reading } });
    expect(member.status().phase).toBe('stopped');
  });

  test('cancels the restart of an etcd that keeps crashing', async () => {
    await member.bootstrap();
    await restart();
    world.etcd.program = async () => 1;
    await member.give(starts('resume'));
    await world.clock.runUntil(() => member.status().phase === 'backing-off', 1_000);
    await run(READ_LOG);
    await world.clock.advance(60_000);
    expect(member.status()).toMatchObject({ phase: 'stopped', recovery: { job: { state: 'done' } } });
  });

  test('reports a hanging disk as a problem, and finishes if the disk responds again', async () => {
    await member.bootstrap();
    const reading = Promise.withResolvers<typeof LOG>();
    model.readLog = async () => await reading.promise;
    await begin(READ_LOG);
    await world.clock.advance(9 * 60_000);
    expect(recovery().job).toMatchObject({ state: 'running', problem: null });
    await world.clock.advance(61_000);
    expect(recovery().job).toMatchObject({ progress: null, problem: expect.stringContaining('no progress') });
    reading.resolve(LOG);
    expect(await run(READ_LOG)).toMatchObject({ state: 'done', problem: null });
  });

  test('reports a blank volume', async () => {
    expect(await run(READ_LOG)).toMatchObject({
      result: { log: { last: null, damage: 'the volume holds no data' } },
    });
  });

  const short = { term: '2', index: '9' };
  test.for([
    ['belongs to etcd cluster 1', { clusterId: '1' }, null],
    ['belongs to etcd member 1', { memberId: '1' }, null],
    ['ends at index 9', { reading: { last: short, damage: null } }, short],
  ] as const)('reports a log that %s', async ([text, changes, last]) => {
    await member.bootstrap();
    model.readLog = async () => ({ ...LOG, ...changes });
    expect(await run(READ_LOG)).toMatchObject({
      result: { log: { last, damage: expect.stringContaining(text) } },
    });
  });
});

test('the age of the last quorum survives a stop but not new data, and is no status change', async () => {
  expect(recovery()).toEqual(NO_RECOVERY_WORK);
  await member.bootstrap();
  await writeDraft();
  const { sequence } = member.status();
  await world.clock.advance(20_000);
  expect(recovery().quorumAgeMs).toBeGreaterThanOrEqual(20_000);
  expect(member.status().sequence).toBe(sequence);
  await member.give(START_DRAFT, { epoch: 2 });
  expect(recovery().quorumAgeMs).toBeNull();
});

describe('a job', () => {
  test('that fails is repeated with backoff and with the newest ticket', async () => {
    const tickets: string[] = [];
    builder.dataFile = (_url, { ticket }) => ReadableStream.from(tickets.push(ticket) > 6 ? [content] : []);
    for (let second = 0; second < 125; second += 1) {
      await run(FETCH, String(second));
      await world.clock.advance(1_000);
    }
    expect(tickets.map(Number)).toEqual([0, 2, 6, 14, 30, 60, 90]);
    expect(recovery().job).toMatchObject({ state: 'done', problem: null });
  });

  test.for([
    ['has sent no data', stall],
    [
      'sent a file with SHA-256',
      () => (builder.dataFile = () => ReadableStream.from([content.toReversed()])),
    ],
    ['1.0 KiB more than is free', () => (freeBytes = content.length - 1024)],
  ] as const)('fails with "%s" and leaves no files', async ([text, cause]) => {
    cause();
    expect(await run(FETCH)).toMatchObject({ state: 'failed', problem: expect.stringContaining(text) });
    expect(recovery().hasWorkFiles).toBe(false);
  });

  test('fails if the disk alters the download, so that only this member tries again', async () => {
    builder.dataFile = async function* () {
      yield content;
      await world.clock.sleep(1);
      world.disk.workFiles('write').dataFile?.bytes.fill(0, 0, 1);
    };
    expect(await run(FETCH)).toMatchObject({
      state: 'failed',
      problem: expect.stringContaining('differs from'),
      isDiskFault: true,
    });
    expect(recovery().hasWorkFiles).toBe(false);
  });

  test.for([
    ['EIO', true],
    ['ENOSPC', undefined],
  ] as const)('blames the disk for %s: %s', async ([code, isDiskFault]) => {
    await member.bootstrap();
    await run(READ_LOG);
    model.salvage = () => Promise.reject(Object.assign(new Error('the write has failed'), { code }));
    const status = await run(BUILD);
    expect([status?.state, status?.isDiskFault]).toEqual(['failed', isDiskFault]);
  });

  test('may download for longer than the stall timeout, if data keeps arriving', async () => {
    builder.dataFile = async function* () {
      for (const part of [content.subarray(0, 1), content.subarray(1)]) {
        await world.clock.sleep(TRANSFER_STALL_MS - 1_000);
        yield part;
      }
    };
    expect(await run(FETCH)).toMatchObject({ state: 'done' });
  });

  test('reports progress, and is aborted when etcd is started again', async () => {
    await member.bootstrap();
    await run(READ_LOG);
    stall();
    await begin(FETCH);
    await world.clock.advance(1_000);
    expect(recovery().job?.progress).toMatchObject({ doneBytes: 512 * 1024, totalBytes: content.length });
    await member.give(starts('resume'));
    expect(member.status()).toMatchObject({ phase: 'running', recovery: { job: null, hasWorkFiles: false } });
  });

  test.for([
    ['damaged', 'unusable'],
    ['not-applied', 'failed'],
  ] as const)('whose salvage is %s is %s', async ([code, state]) => {
    await member.bootstrap();
    await run(READ_LOG);
    model.salvage = () => Promise.reject(new SalvageError(code, 'the reason'));
    expect(await run(BUILD)).toMatchObject({ state, problem: 'the reason' });
  });
});

describe('a draft', () => {
  test('needs an intact data file', async () => {
    expect(await run(DRAFT)).toMatchObject({ state: 'unusable', problem: 'the data file is missing' });
    await run(FETCH);
    world.disk.workFiles('write').dataFile?.bytes.fill(0, 0, 1);
    expect(await run(DRAFT)).toMatchObject({
      state: 'unusable',
      problem: expect.stringContaining('SHA-256'),
      isDiskFault: true,
    });
  });

  test('reads the data file again after a long wait, because a disk can alter it without a write', async () => {
    stampOfFile = async () => 'unchanged';
    await run(FETCH);
    world.disk.workFiles('write').dataFile?.bytes.fill(0, 0, 1);
    await world.clock.advance(CHECK_VALID_MS);

    expect(await run(DRAFT)).toMatchObject({ state: 'unusable', isDiskFault: true });
  });

  test('survives a restart, and is deleted by the next download', async () => {
    await writeDraft();
    await restart();
    expect(recovery()).toMatchObject({ job: null, draft: { sha256, ...NEW_IDS } });
    expect(await run(DRAFT)).toMatchObject({ state: 'done' });
    await run(FETCH);
    expect(recovery().draft).toBeNull();
  });

  test.for(['data-missing', 'corrupt'])('replaces data whose problem is %s', async (dataProblem) => {
    await member.bootstrap();
    await run(READ_LOG);
    world.disk.setData(1, 'empty');
    world.disk.setSuspect(dataProblem === 'corrupt');
    await restart();
    await writeDraft();
    expect(member.status().dataProblem).toBe(dataProblem);
    world.disk.setSuspect(false);
    for (let round = 0; round < 2; round += 1) {
      expect(await member.give(START_DRAFT, { epoch: 2 })).toMatchObject({ outcome: 'done' });
    }
    expect(member.status()).toMatchObject({
      phase: 'running',
      dataProblem: null,
      floor: null,
      identity: { epoch: 2, started: true, ...NEW_IDS },
      recovery: { ...NO_RECOVERY_WORK, hasOldEpochs: true },
    });
  });

  test('of another attempt is not started', async () => {
    await writeDraft();
    expect(await member.give(START_DRAFT, { epoch: 2, attempt: 2 })).toMatchObject({
      problem: 'data-missing',
    });
    expect(member.status()).toMatchObject({ identity: null, dataProblem: 'data-missing' });
  });

  test('never replaces an epoch that has been started', async () => {
    await member.bootstrap();
    for (const job of [READ_LOG, FETCH, { ...DRAFT, epoch: 1 }]) await run(job);
    expect(await member.give(START_DRAFT)).toMatchObject({ problem: 'already-started' });
  });

  test('is discarded when the recovery is cancelled', async () => {
    await writeDraft();
    await member.give(discard('work-files'));
    expect(recovery()).toEqual(NO_RECOVERY_WORK);
  });

  test('that is committed is kept, and so is the old data until the draft has been started', async () => {
    await member.bootstrap();
    await writeDraft();
    for (const what of ['work-files', 'old-epochs'] as const) {
      expect(await member.give(discard(what), { epoch: 2 })).toMatchObject({ outcome: 'refused' });
    }
    await member.give(START_DRAFT, { epoch: 2 });
    await member.give(discard('old-epochs'), { epoch: 2 });
    expect(member.status()).toMatchObject({ phase: 'running', recovery: NO_RECOVERY_WORK });
  });
});

describe('the built data file', () => {
  let file: string;
  beforeEach(async () => {
    await member.bootstrap();
    await run(READ_LOG);
    const job = await run(BUILD);
    file = job?.result?.kind === 'build' ? job.result.file.sha256 : expect.unreachable(String(job?.problem));
  });
  const open = async (changes: Partial<TicketGrant> = {}, atMs = 0) => {
    const grant = { cluster: launch.cluster, file, recipient: 'first', generation: 1, ...changes };
    return await member.dataFile({ sha256: file, ticket: signTicket(grant, key, atMs) });
  };

  test('is served for a ticket that names it, until the next job begins', async () => {
    await expect(open({ file: 'archive' })).rejects.toMatchObject({ code: 'invalid' });
    const { chunks, sizeBytes, cancelled } = await open();
    expect(await fingerprint(chunks)).toEqual({ sha256: file, sizeBytes });
    await run(READ_LOG);
    expect(cancelled.aborted).toBe(true);
    await expect(open()).rejects.toMatchObject({ code: 'absent' });
  });

  test('is served by the clock of the newest scheduler', async () => {
    await world.clock.advance(TICKET_LIFETIME_MS);
    await expect(open()).rejects.toMatchObject({ code: 'expired' });
    await open({}, TICKET_LIFETIME_MS);
    await open({ generation: 2 }, -10 * TICKET_LIFETIME_MS);
    await expect(open({}, TICKET_LIFETIME_MS)).rejects.toMatchObject({ code: 'expired' });
  });

  test('is served to a limited number of recipients, once each', async () => {
    const first = await open();
    for (let index = 1; index < READERS_MAX; index += 1) await open({ recipient: `other-${index}` });
    const again = await open();
    expect(first.cancelled.aborted).toBe(true);
    first.release();
    await expect(open({ recipient: 'last' })).rejects.toMatchObject({ code: 'busy' });
    again.release();
    await open({ recipient: 'last' });
  });
});
