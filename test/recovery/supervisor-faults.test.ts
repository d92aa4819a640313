import { appendFile, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, type TestContext, test } from 'vitest';
import { BUILD, discard, READ_LOG, START_DRAFT } from '../member/recovery/job-orders.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { isAlive, resume, type SupervisedMember } from '../real-etcd/supervised-member.ts';
import {
  beginJob,
  finishJob,
  killAndRelaunch,
  limitVolume,
  memberFor,
  NEW_EPOCH,
  OLD_EPOCH,
  startDrafts,
  WAL_VOLUME,
  withKeys,
  writeDrafts,
} from '../real-etcd/supervised-recovery.ts';
import { until } from '../wait.ts';

const KEYS = 20;

/** Freezes etcd right after its last write, so that the database usually lags behind the log. */
async function startWithKeys(member: SupervisedMember, { signal }: TestContext): Promise<void> {
  await member.start();
  const { etcd } = await member.bootstrap();
  await withKeys(member, async (keys) => {
    for (let index = 0; index < KEYS; index += 1) await keys.put(`key-${index}`, 'x'.repeat(10_000), signal);
    process.kill(etcd?.pid ?? expect.unreachable(), 'SIGSTOP');
  });
}

async function expectKeys(member: SupervisedMember, { signal }: TestContext): Promise<void> {
  expect(await withKeys(member, async (keys) => await keys.range('k', 'l', 99, signal))).toHaveLength(KEYS);
}

async function fillDisk(file: string): Promise<never> {
  for (;;) await appendFile(file, Buffer.alloc(2 ** 22));
}

const etcd = scenarioEtcd().path;

test('the log is read on a full disk, and the build says how much space it lacks', async (context) => {
  const member = await memberFor(context, etcd, 0);
  limitVolume(context, member.volumePath, 300 * 2 ** 20);
  await startWithKeys(member, context);
  const filler = join(member.volumePath, 'filler');
  await expect(fillDisk(filler)).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(await finishJob(member, READ_LOG)).toMatchObject({ result: { log: { damage: null } } });
  await killAndRelaunch(member);
  expect((await member.status()).fence).toEqual(OLD_EPOCH);
  expect((await finishJob(member, BUILD, 'failed')).problem).toMatch(/\d [KM]iB more than is free/);
  await rm(filler);
  await writeDrafts(member, []);
  await startDrafts([member]);
  await expectKeys(member, context);
});

test('a supervisor may be killed while it builds and while it starts the draft', async (context) => {
  const member = await memberFor(context, etcd, 0, WAL_VOLUME);
  const others = [await memberFor(context, etcd, 1, WAL_VOLUME), await memberFor(context, etcd, 2)];
  await Promise.all([startWithKeys(member, context), ...others.map(async (other) => await other.start())]);
  for (const afterMs of [10, 100]) {
    await finishJob(member, READ_LOG);
    await beginJob(member, BUILD);
    await sleep(afterMs);
    await killAndRelaunch(member);
  }
  await writeDrafts(member, others);
  for (const afterMs of [15, 40, 200]) {
    member.order(START_DRAFT, NEW_EPOCH).catch(() => {});
    await sleep(afterMs);
    await killAndRelaunch(member);
    const { identity, recovery } = await member.status();
    expect(recovery?.draft ?? identity).toMatchObject({ epoch: 2 });
  }
  await startDrafts([member, ...others]);
  for (const each of [member, ...others]) await expectKeys(each, context);
});

test('a cancelled recovery leaves the old data usable', async (context) => {
  const member = await memberFor(context, etcd, 0);
  await startWithKeys(member, context);
  await finishJob(member, READ_LOG);
  const { result } = await finishJob(member, { kind: 'examine', afterRevision: String(KEYS) });
  expect(result).toMatchObject({ found: { changes: 1, keys: [`key-${KEYS - 1}`] } });
  await writeDrafts(member, []);
  for (const order of [resume(), discard('work-files')]) await member.order(order, OLD_EPOCH);
  const { recovery } = await member.statusWhere(
    'etcd serves',
    ({ probe }) => probe?.confirmedMembers?.length === 1,
  );
  expect(recovery).toMatchObject({ draft: null, hasWorkFiles: false });
  await expectKeys(member, context);
});

test('a salvage that outlives its supervisor is killed, and a corrupt floor does not stop the next', async (context) => {
  const member = await memberFor(context, etcd, 0);
  await startWithKeys(member, context);
  // A salvage runs etcd only if the database lags behind the log.
  const database = join(member.volumePath, 'epoch-1/data/member/snap/db');
  const lagging = await readFile(database);
  process.kill((await member.status()).etcd?.pid ?? expect.unreachable(), 'SIGCONT');
  await withKeys(member, async (keys) => await keys.put('other', 'value', context.signal));
  await finishJob(member, READ_LOG);
  await writeFile(database, lagging);
  const pidFile = join(member.sandbox, 'salvage.pid');
  const outlive = `echo $$ > '${pidFile}'; exec setpriv --pdeathsig clear sleep 120`;
  const script = `#!/bin/sh\n[ "$1" = --version ] && exec '${etcd}' --version\n${outlive}\n`;
  await writeFile(join(member.sandbox, 'hanging-etcd'), script, { mode: 0o755 });
  member.signal('SIGKILL');
  await member.ended;
  await member.start({ launch: { etcdBinary: './hanging-etcd' } });
  await beginJob(member, BUILD);
  const pid = await until('the salvage hangs', 30_000, async () => {
    const found = Number(await readFile(pidFile, 'utf8'));
    expect(await readFile(`/proc/${found}/comm`, 'utf8')).toBe('sleep\n');
    return found;
  });
  await writeFile(join(member.volumePath, 'epoch-1', 'floor.json'), '{');
  await killAndRelaunch(member);
  expect(isAlive(pid)).toBe(false);
  expect((await member.status()).dataProblem).toBe('corrupt');
  await writeDrafts(member, []);
  await startDrafts([member]);
  await expectKeys(member, context);
});
