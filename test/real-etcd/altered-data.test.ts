import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { glob, readFile, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, type TestContext, test } from 'vitest';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { RECOVERY_LAYOUT } from '../../src/member/volume.ts';
import { clientUrlOf, peerUrlOf, supervisorUrlOf } from '../../src/protocol/launch.ts';
import type { Order } from '../../src/protocol/orders.ts';
import type { DataFile, Job } from '../../src/protocol/recovery/jobs.ts';
import { TICKET_HEADER } from '../../src/protocol/recovery/ticket.ts';
import { BUILD, NEW_TOKEN, READ_LOG, START_DRAFT } from '../member/recovery/job-orders.ts';
import { archiveAheadOf, serveArchive } from '../recovery/served-archive.ts';
import { clock, until } from '../wait.ts';
import { scenarioEtcd } from './binaries.ts';
import type { SupervisedMember } from './supervised-member.ts';
import {
  beginJob,
  finishJob,
  killAndRelaunch,
  memberFor,
  NEW_EPOCH,
  startDrafts,
  withKeys,
  writeDrafts,
} from './supervised-recovery.ts';

/* Alters a database at each stage of its way to a new etcd, between real supervisors. */

/** It does not compress, and fills most of the database. So a byte in the middle is one that only a checksum covers. */
const VALUE = randomBytes(1_000_000).toString('base64');
const LARGE_BYTES = 500_000;

type Damage = (bytes: Buffer) => Buffer;
const DAMAGES: Readonly<Record<string, Damage>> = {
  'one changed byte': (bytes) => {
    const middle = bytes.length >> 1;
    return Buffer.from(bytes).fill(bytes.readUInt8(middle) ^ 1, middle, middle + 1);
  },
  'a missing end': (bytes) => bytes.subarray(0, -4096),
};

const FROM_ARCHIVE: Job = {
  kind: 'build',
  source: { kind: 'archive', epoch: 1, target: 'head' },
  raiseAbove: null,
};
const FROM_SNAPSHOT: Job = {
  kind: 'build',
  source: { kind: 'initial-snapshot', isMove: true },
  raiseAbove: null,
};

const etcd = scenarioEtcd().path;

const dataFileOf = (member: SupervisedMember): string => join(member.volumePath, RECOVERY_LAYOUT.dataFile);

async function alter(path: string, damage: Damage): Promise<void> {
  await writeFile(path, damage(await readFile(path)));
}

/** Returns the URL of a relay that damages large responses, and sends them as well-formed HTTP. */
async function relayTo(context: TestContext, url: string, damage: Damage): Promise<string> {
  const server = createServer((request, response) => {
    fetch(url + request.url, { headers: { [TICKET_HEADER]: String(request.headers[TICKET_HEADER]) } })
      .then(async (answer) => Buffer.from(await answer.arrayBuffer()))
      .then((body) => response.end(body.length > LARGE_BYTES ? damage(body) : body))
      .catch(() => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function build(member: SupervisedMember, job: Job, access?: Order['access']): Promise<DataFile> {
  const { result } = await finishJob(member, job, 'done', access);
  return result?.kind === 'build' ? result.file : expect.unreachable();
}

async function problemOf(member: SupervisedMember, job: Job, access?: Order['access']): Promise<unknown> {
  await beginJob(member, job, access);
  const { recovery } = await member.statusWhere(
    'the job has ended',
    (now) => now.recovery?.job?.state !== 'running',
    100_000,
  );
  return recovery?.job?.problem;
}

/** Gives the orders of a scheduler that has noticed nothing, to the same supervisor and then to a new one. */
async function expectNoStart(member: SupervisedMember, { sha256 }: DataFile, problem: string): Promise<void> {
  const members = [{ name: member.launch.slot, peerUrl: peerUrlOf(member.launch) }];
  for (const isRestarted of [false, true]) {
    if (isRestarted) await killAndRelaunch(member);
    const draft: Job = { kind: 'write-draft', sha256, epoch: 2, attempt: 1, token: NEW_TOKEN, members };
    expect((await finishJob(member, draft, 'unusable')).problem).toContain(problem);
    expect(await member.status()).toMatchObject({ recovery: { draft: null } });
  }
  expect(await member.order(START_DRAFT, NEW_EPOCH)).toMatchObject({ problem: 'data-missing' });
  expect((await member.status()).etcd).toBeNull();
}

test.for(Object.entries(DAMAGES))('no etcd starts on data with %s', async ([, damage], context) => {
  const blankMember = async (index: number): Promise<SupervisedMember> => {
    const member = await memberFor(context, etcd, index);
    await member.start();
    return member;
  };
  const survivor = await blankMember(0);
  await survivor.bootstrap();
  await withKeys(survivor, async (keys) => await keys.put('key', VALUE, context.signal));
  const client = createStreamClient({ url: clientUrlOf(survivor.launch) }, clock);
  const snapshot = await buffer(client.snapshot(context.signal)).finally(() => client.close());
  const { archive } = await archiveAheadOf(context, survivor, { count: 1, value: Buffer.from('later') });
  await finishJob(survivor, READ_LOG);
  const built = await build(survivor, BUILD);
  const from = supervisorUrlOf(survivor.launch);
  const fetchJob = { kind: 'fetch', from, sha256: built.sha256, sizeBytes: built.sizeBytes } as const;

  let beforeEnd = async (): Promise<void> => {};
  const ofArchive = await serveArchive(context, archive);
  const ofSnapshot = await serveArchive(context, archive, {
    kind: 'file',
    sizeBytes: null,
    async *read() {
      yield snapshot;
      await beforeEnd();
    },
  });

  // In transit from the scheduler. Each member has first built the intact file, and so knows its checksums.
  for (const [index, job, access] of [
    [1, FROM_ARCHIVE, ofArchive],
    [2, FROM_SNAPSHOT, ofSnapshot],
  ] as const) {
    const member = await blankMember(index);
    const intact = await build(member, job, access);
    const relayed = access && {
      ...access,
      schedulerUrl: await relayTo(context, access.schedulerUrl, damage),
    };
    expect(await problemOf(member, job, relayed)).toMatch(/is damaged|computed hash|is incomplete/);
    await expectNoStart(member, intact, 'is missing');
  }

  // In transit from the builder.
  const fetcher = await blankMember(3);
  const relay = await relayTo(context, from, damage);
  expect(await problemOf(fetcher, { ...fetchJob, from: relay })).toMatch(/sent .* instead of/);
  await expectNoStart(fetcher, built, 'is missing');

  // In a downloaded snapshot, before its first edit.
  const downloader = await blankMember(4);
  const downloaded = await build(downloader, FROM_SNAPSHOT, ofSnapshot);
  beforeEnd = async () => {
    await until('the snapshot is written but for its end', 30_000, async () =>
      expect(snapshot.length - (await stat(dataFileOf(downloader))).size).toBeLessThan(512 * 1024),
    );
    await alter(dataFileOf(downloader), damage);
  };
  expect(await problemOf(downloader, FROM_SNAPSHOT, ofSnapshot)).toContain(
    'differs from what was downloaded',
  );
  await expectNoStart(downloader, downloaded, 'is missing');

  // In the store.
  const restorer = await blankMember(5);
  const restored = await build(restorer, FROM_ARCHIVE, ofArchive);
  for await (const path of glob(join(archive.store.place, '**/data'))) await alter(path, damage);
  expect(await problemOf(restorer, FROM_ARCHIVE, ofArchive)).toContain('cannot be restored');
  await expectNoStart(restorer, restored, 'is missing');

  // On the disk of a member that has fetched the file, and of the one that has built it.
  const holder = await blankMember(6);
  await finishJob(holder, fetchJob);
  for (const member of [holder, survivor]) {
    await alter(dataFileOf(member), damage);
    await expectNoStart(member, built, `instead of ${built.sha256}`);
  }

  // The same orders do start an etcd on intact data.
  beforeEnd = async () => {};
  const control = await blankMember(7);
  await writeDrafts(control, [], FROM_SNAPSHOT, ofSnapshot);
  await startDrafts([control]);
});
