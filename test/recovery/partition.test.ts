import { execFile, spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext, test } from 'vitest';
import { skipUnless, skipWithout } from '../needs.ts';
import { resultOf } from './clients.ts';
import type { DeadHostsRun } from './dead-hosts-run.ts';
import type { PartitionRun } from './partition-run.ts';

const NAMESPACES = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child'];
/** The limit leaves a busy machine time for an election before the power fails. It is still below the timeout. */
const MAX_LOSS_MS = 25_000;
const RESEED_TIMEOUT_MS = 30_000;

/** Returns what the program has printed. */
async function runInNamespaces(
  context: TestContext,
  name: string,
  ...rest: readonly string[]
): Promise<string> {
  skipWithout(context, 'etcd', 'ip', 'nft', 'setpriv', 'unshare');
  const isAllowed = spawnSync('unshare', [...NAMESPACES, 'nft', 'list', 'ruleset']).status === 0;
  skipUnless(context, isAllowed, 'the right to create namespaces and to use nftables');
  const directory = await mkdtemp(join(tmpdir(), 'partition-'));
  context.onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.log(await readFile(join(directory, 'scheduler.log'), 'utf8'));
    await rm(directory, { recursive: true, force: true });
  });
  const program = [process.execPath, join(import.meta.dirname, name)];
  const args = [...NAMESPACES, ...program, directory, ...rest];
  const options = { signal: context.signal, killSignal: 'SIGKILL' } as const;
  const { stdout } = await promisify(execFile)('unshare', args, options);
  return stdout;
}

test('a partition alone loses nothing, and hosts that then lose power need no operator', async (context) => {
  const stdout = await runInNamespaces(
    context,
    'partition-run.ts',
    `${MAX_LOSS_MS}ms`,
    `${RESEED_TIMEOUT_MS}ms`,
  );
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

test('hosts that are confirmed as off are recovered from before Mesos has noticed, but only with a witness', async (context) => {
  const run: DeadHostsRun = JSON.parse(await runInNamespaces(context, 'dead-hosts-run.ts'));
  console.log(`seconds after the power failed: ${JSON.stringify(run.seconds)}`);

  for (const refusal of [run.whileBlind, run.whileAnswering])
    expect(refusal).toMatchObject({ code: 1, apiStatus: 409 });
  expect(run.whileBlind.stderr).toContain('the scheduler itself may be cut off');
  expect(run.whileAnswering.stderr).toContain('still accept connections');

  expect(run.confirmation).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('serving clients again'),
  });
  expect(run.confirmation.stdout.replace(/\s+/g, ' ')).toMatch(/keeps the disk of etcd-\d on agent3, plus/);
  expect(run.activeAgents).toEqual(['agent1', 'agent2', 'agent3', 'agent4']);
  expect(run.memberHosts).toEqual(['agent3', 'agent4']);
  expect(run.reports).toMatchObject([{ state: 'serving' }]);
  expect(run.lost).toEqual([]);
});
