import { execFile, spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { skipUnless, skipWithout } from '../needs.ts';
import { resultOf } from './clients.ts';
import type { PartitionRun } from './partition-run.ts';

const NAMESPACES = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child'];
/** The limit leaves a busy machine time for an election before the power fails. It is still below the timeout. */
const MAX_LOSS_MS = 25_000;
const RESEED_TIMEOUT_MS = 30_000;

test('a partition alone loses nothing, and hosts that then lose power need no operator', async (context) => {
  skipWithout(context, 'etcd', 'ip', 'nft', 'setpriv', 'unshare');
  const isAllowed = spawnSync('unshare', [...NAMESPACES, 'nft', 'list', 'ruleset']).status === 0;
  skipUnless(context, isAllowed, 'the right to create namespaces and to use nftables');
  const directory = await mkdtemp(join(tmpdir(), 'partition-'));
  context.onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.log(await readFile(join(directory, 'scheduler.log'), 'utf8'));
    await rm(directory, { recursive: true, force: true });
  });
  const program = [process.execPath, join(import.meta.dirname, 'partition-run.ts')];
  const args = [...NAMESPACES, ...program, directory, `${MAX_LOSS_MS}ms`, `${RESEED_TIMEOUT_MS}ms`];
  const options = { signal: context.signal, killSignal: 'SIGKILL' } as const;
  const { stdout } = await promisify(execFile)('unshare', args, options);
  const { living, powerless }: PartitionRun = JSON.parse(stdout);

  expect(living).toMatchObject({ lost: [], wasFenced: false, reports: [] });
  expect(living.writesCutOff).toBeGreaterThanOrEqual(20);
  expect(living.status.replace(/\s+/g, ' ')).toMatch(
    /the power check says on.*recover( --host-off agent[12]){2}/s,
  );

  expect(powerless).toMatchObject({ wasFenced: false, reports: [{ by: null }] });
  const { loss, servedUntilMs } = resultOf(powerless.reports[0] ?? expect.unreachable());
  const boundMs = (loss.kind === 'possible' ? loss.boundMs : null) ?? expect.unreachable('there is no bound');
  console.log(`${powerless.lost.length} writes were lost, and the bound is ${boundMs} ms`);
  expect(boundMs).toBeLessThanOrEqual(MAX_LOSS_MS);
  expect(powerless.lost.length).toBeGreaterThan(0);
  expect(
    powerless.lost.filter(({ sentAtMs, atMs }) => atMs < servedUntilMs - boundMs || sentAtMs > servedUntilMs),
  ).toEqual([]);
});
