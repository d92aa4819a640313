import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { MesosAcls } from '../../src/protocol/permissions.ts';
import { runCli } from '../cli/run-cli.ts';
import type { SchedulerProcess } from '../e2e/scheduler-process.ts';
import { isRealMesos } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { expectSameMembers, PHASE_MS_MAX, startTrial, type Trial } from './trial.ts';

/* Mesos denies the scheduler everything except what `etcd-mesos permissions` prints. */

const PRINCIPAL = 'team__etcd-principal';
const SECRET = 'the-secret-of-the-framework';
const PUBLIC_ROLE = 'slave_public';
const ANY = { type: 'ANY' };

/** What the agents need to register, and what the test needs to inspect the master. */
const ACLS_OF_OTHERS = {
  register_agents: [{ principals: ANY, agents: ANY }],
  reserve_resources: [{ principals: ANY, roles: { values: [PUBLIC_ROLE] } }],
  view_roles: [{ principals: { values: ['operator'] }, roles: ANY }],
};

let trial: Trial;

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => {
  vi.unstubAllEnvs();
  await trial?.end(task.result?.state === 'fail');
});

async function printedAcls(format: string, options: readonly string[]): Promise<MesosAcls> {
  return JSON.parse((await runCli(['permissions', '--format', format, ...options])).stdout) as MesosAcls;
}

async function startStrictMesos(options: readonly string[]): Promise<Trial> {
  const printed = await printedAcls('master-acls', options);
  const acls: Record<string, unknown> = { permissive: false, ...printed };
  for (const [action, entries] of Object.entries(ACLS_OF_OTHERS)) {
    acls[action] = [...(printed[action] ?? []), ...entries];
  }
  // The agents of Apache Mesos read these flags from the environment.
  vi.stubEnv(
    'MESOS_ACLS',
    JSON.stringify({ permissive: false, ...(await printedAcls('agent-acls', options)) }),
  );
  if (options.includes(PUBLIC_ROLE)) vi.stubEnv('MESOS_DEFAULT_ROLE', PUBLIC_ROLE);
  const credentials = { operator: 'the-secret-of-the-operator', [PRINCIPAL]: SECRET };
  return await startTrial('permissions', 4, { access: { credentials, acls } });
}

async function command(scheduler: SchedulerProcess, ...args: readonly string[]): Promise<void> {
  const result = await scheduler.cli(...args, '--no-wait');
  expect(result).toMatchObject({ code: 0, stderr: '' });
}

const CASES = [
  { name: 'persistent volumes', args: [] },
  { name: 'sandbox storage', args: ['--storage', 'sandbox'] },
  ...(isRealMesos ? [{ name: 'a pre-reserved role', args: ['--pre-reserved-role', PUBLIC_ROLE] }] : []),
];

test.for(CASES)('the printed ACLs suffice from deployment to uninstall: $name', async ({ args }) => {
  const options = ['--framework-name', '/team/etcd', ...args];
  trial = await startStrictMesos(options);
  const secretFile = join(trial.directory, 'secret');
  writeFileSync(secretFile, SECRET, { mode: 0o600 });
  const files = ['--secret-file', secretFile, '--order-key-file', join(trial.directory, 'order-key.pem')];
  const start = (memMb: string): SchedulerProcess => trial.start(...options, ...files, '--mem', memMb);

  const first = start('256');
  const formed = await trial.settled('three members');
  const { ledger, stop } = await trial.startWriter();
  await stop();

  const [replaced] = formed.record.seats;
  await command(first, 'pod', 'replace', replaced?.slot ?? '');
  await trial.settled('a replaced member', ({ seats }) => seats.every(({ id }) => id !== replaced?.id));
  await first.stop();

  const second = start('320');
  const resized = await trial.settled('resized members', ({ seats }) =>
    seats.every(({ resources }) => resources?.memMb === 320),
  );
  await second.stop();

  trial.deleteState();
  const third = start('320');
  const adopted = await trial.settled('the adopted cluster');
  expectSameMembers(resized, adopted);
  expect(adopted.record.seats.map(({ task }) => task).sort()).toEqual(
    resized.record.seats.map(({ task }) => task).sort(),
  );
  await trial.expectAllWrites(adopted, ledger);

  await command(third, 'uninstall', '--destroy-data');
  await until(
    'the end of the uninstall',
    PHASE_MS_MAX,
    async () => (await third.view()).uninstall?.done === true,
  );
  expect((await third.view()).uninstall?.skipped).toEqual([]);
  expect(await trial.reservations()).toEqual(new Map());
});
