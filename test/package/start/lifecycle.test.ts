import { expect, test } from 'vitest';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { reservationsOfMaster, tasksOfMaster } from '../../e2e/etcd-on-mesos.ts';
import type { SchedulerProcess } from '../../e2e/scheduler-process.ts';
import { until } from '../../wait.ts';
import { type MarathonApp, renderApp } from '../cosmos.ts';
import { awaitMembers, startTestDcos, type TestDcos, WAIT_MS_MAX } from './test-dcos.ts';

const transport = createHttpTransport();

test('the package installs, uninstalls completely and installs again', async (context) => {
  const dcos = await startTestDcos(context);
  const app = renderApp({});
  const first = await dcos.deploy(app);
  const { cluster, scheduler } = await awaitMembers(first);
  expect(scheduler.packaged).toBe(true);

  await uninstall(dcos, app, first);
  expect([...(await tasksOfMaster(dcos.mesos, transport))]).toEqual([]);
  expect([...(await reservationsOfMaster(dcos.mesos, transport))]).toEqual([]);

  expect((await awaitMembers(await dcos.deploy(app))).cluster).not.toBe(cluster);
});

test('an installation survives the uninstall of another one, and the loss of its sandbox', async (context) => {
  const dcos = await startTestDcos(context);
  const [removedApp, keptApp] = [renderApp({}), renderApp({ service: { name: '/team/etcd' } })];
  const [removed, kept] = await Promise.all([dcos.deploy(removedApp), dcos.deploy(keptApp)]);
  await awaitMembers(removed);
  const { cluster } = await awaitMembers(kept);

  // Cosmos cannot read the framework ID of a scheduler that is down, and must still finish.
  await removed.kill();
  await uninstall(dcos, removedApp, removed);
  await kept.kill();
  const next = await until('Marathon to start another task', WAIT_MS_MAX, () =>
    dcos.marathon.running(keptApp.id).find(({ scheduler }) => scheduler !== kept),
  );
  expect((await awaitMembers(next.scheduler)).cluster).toBe(cluster);
  expect((await reservationsOfMaster(dcos.mesos, transport)).size).toBe(3);
});

test('a service whose state is at the former default path keeps it until it is uninstalled', async (context) => {
  const dcos = await startTestDcos(context);
  const former = await dcos.deploy(renderApp({ scheduler: { zk: 'zk://master.mesos:2181/etcd' } }));
  const before = await awaitMembers(former);

  const app = renderApp({});
  const updated = await dcos.deploy(app);
  const after = await awaitMembers(updated);
  expect(after.cluster).toBe(before.cluster);
  expect(after.members.map(({ task }) => task)).toEqual(before.members.map(({ task }) => task));
  await uninstall(dcos, app, updated);
  expect([...(await reservationsOfMaster(dcos.mesos, transport))]).toEqual([]);
});

test('an installation whose members fit on no agent can be uninstalled', async (context) => {
  const dcos = await startTestDcos(context);
  const app = renderApp({ node: { cpus: 200 } });
  const scheduler = await dcos.deploy(app);
  await until(
    'the framework is registered',
    WAIT_MS_MAX,
    async () => (await frameworkIds(scheduler))?.length === 1,
  );
  await uninstall(dcos, app, scheduler);
});

/** Follows Cosmos' ServiceUninstaller, which removes the app as soon as both of its conditions hold. */
async function uninstall(dcos: TestDcos, app: MarathonApp, running: SchedulerProcess): Promise<void> {
  const idsBefore = (await frameworkIds(running).catch(() => null)) ?? [];
  const scheduler = await dcos.deploy({ ...app, env: { ...app.env, SDK_UNINSTALL: 'true' } });
  await until('Cosmos would remove the app', WAIT_MS_MAX, async () => {
    const plan = await fetch(`${scheduler.apiUrl()}/${app.labels['DCOS_COMMONS_API_VERSION']}/plans/deploy`);
    expect(plan.status).toBe(200);
    expect((await frameworkIds(scheduler)) ?? idsBefore).toEqual(idsBefore);
    return true;
  });
  await dcos.marathon.remove(app.id);
}

async function frameworkIds(scheduler: SchedulerProcess): Promise<readonly string[] | null> {
  const response = await fetch(`${scheduler.apiUrl()}/v1/state/frameworkId`);
  return response.ok ? ((await response.json()) as string[]) : null;
}
