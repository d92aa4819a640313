import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Pace, paced } from '../../src/backup/upkeep/pace.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { archiveAccessOf } from '../../src/runtime/archive/scheduler-archive.ts';
import { never } from '../backup/sample-log.ts';
import { whileBusy } from '../busy-host.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import { archiveEtcd, createArchiveTarget } from './archiving.ts';
import { startLoneEtcd } from './lone-etcd.ts';

test('on a host that stays busy, a scheduled backup and its test restore end', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-busy-host-'));
  onTestFinished(async () => await rm(directory, { recursive: true, force: true }));
  await mkdir(join(directory, 'data'));
  const { etcd3, client, url, stop } = await startLoneEtcd(scenarioEtcd(), join(directory, 'data'));
  onTestFinished(stop);
  for (let key = 0; key < 20; key += 1) await etcd3.put(`large/${key}`).value(randomBytes(1_000_000));

  const argv = [
    '--master=127.0.0.1:5050',
    `--state-dir=${directory}/state`,
    `--archive=${directory}/archive`,
  ];
  const { options } = resolveOptions({ argv, environment: {}, file: null });
  const access = (await archiveAccessOf(options, clock)) ?? expect.unreachable();
  const target = await createArchiveTarget(await access.open(never), (await client.status(never)).clusterId);
  const over = new AbortController();
  const pace = new Pace({
    members: () => [url],
    connect: access.connect,
    isUrgent: () => false,
    clock,
    ended: over.signal,
  });
  const { run } = access.verification ?? expect.unreachable();
  const schedule = { nextMs: (afterMs: number) => afterMs + 3_000 };
  const verification = {
    schedule,
    run: (signal: AbortSignal) => run(paced(target.archive, pace.rest), signal, pace.rest),
  };
  const archiver = archiveEtcd(target, url, { pace, fullSchedule: schedule, verification }, over.signal);
  const stopWriting = runUntilStopped(async (signal) => {
    for (; !signal.aborted; await clock.sleep(20)) await etcd3.put('small').value('changed');
  });
  onTestFinished(async () => {
    await stopWriting();
    over.abort();
    await archiver.ended;
  });
  await until('the first full backup', 60_000, () => archiver.status().lastFull);
  await whileBusy(async () => {
    const sinceMs = clock.wallMs();
    const full = await until('a backup that began on the busy host', 120_000, () => {
      const { document } = archiver.status().lastFull ?? {};
      return document !== undefined && document.startedAtMs > sinceMs && document;
    });
    const tested = await until('a test restore that began after it', 120_000, () => {
      const test = archiver.status().lastVerification;
      return test !== null && BigInt(test.revision) >= BigInt(full.revisionAtLeast) && test;
    });
    expect([full.reason, tested.problems]).toEqual(['scheduled', []]);
  });
}, 360_000);
