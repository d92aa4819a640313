import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { cp, mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { CONTROL_PLANE_SCRIPT } from '../../scripts/package/kubernetes-files.ts';
import { createLedger } from '../../src/drills/ledger.ts';
import type { KvClient } from '../../src/etcd/port.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import { renderApp } from '../package/cosmos.ts';
import { awaitMembers, startTestDcos, type TestDcos, WAIT_MS_MAX } from '../package/start/test-dcos.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { clock, freePorts, GiveUp, runUntilStopped, until } from '../wait.ts';
import { etcdProcesses, taskProcesses } from './etcd-on-mesos.ts';

const open = (url: string): KvClient => createKvClient({ url }, clock);

test('the package’s apps work under the defaults of DC/OS, and a killed member loses no write', async (context) => {
  const dcos = await startTestDcos(context);
  const scheduler = await dcos.deploy(renderApp({}));
  const { cluster, members } = await awaitMembers(scheduler);
  const proxyUrl = await startKubernetesApp(context, dcos);

  const ledger = createLedger({
    clock,
    endpoints: () => [proxyUrl],
    open,
    prefix: 'ledger/',
  });
  const stopWriting = runUntilStopped(async (signal) => await ledger.run(signal));
  context.onTestFinished(stopWriting);
  const awaitWrites = async (): Promise<void> => {
    const wanted = ledger.acknowledged() + 50;
    await until('more writes', WAIT_MS_MAX, () => ledger.acknowledged() >= wanted);
  };
  await awaitWrites();

  const killed = members.find(({ leader }) => leader)?.task ?? '';
  const [supervisor = Number.NaN] = (taskProcesses(cluster ?? '').get(killed) ?? []).filter((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, 'utf8').endsWith('\0run-member\0'),
  );
  process.kill(supervisor, 'SIGKILL');
  await until('a new task for the member', WAIT_MS_MAX, async () =>
    (await scheduler.view()).members.every(({ task, healthy }) => task !== killed && healthy),
  );
  const healed = await awaitMembers(scheduler);
  await awaitWrites();
  await stopWriting();

  expect(healed.members.map(({ memberId }) => memberId)).toEqual(members.map(({ memberId }) => memberId));
  expect(healed.endpoints.client).toHaveLength(3);
  for (const url of healed.endpoints.client) {
    const client = open(url);
    context.onTestFinished(() => client.close());
    expect(await ledger.missingFrom(client, AbortSignal.timeout(WAIT_MS_MAX))).toEqual([]);
  }
  const statuses = etcdProcesses(cluster ?? '').map(({ pid }) => readFileSync(`/proc/${pid}/status`, 'utf8'));
  expect(statuses).toEqual(Array(3).fill(expect.stringContaining('Seccomp:\t2')));
  await until('a running name task for each member', WAIT_MS_MAX, async () =>
    (await scheduler.view()).members.every(({ nameTask }) => nameTask?.mesosState === 'TASK_RUNNING'),
  );
});

/** Starts the Kubernetes app with stand-ins for the programs of Kubernetes. Returns the URL of its proxy. */
async function startKubernetesApp(context: TestContext, dcos: TestDcos): Promise<string> {
  const app = renderKubernetes({
    kubernetes: { 'secrets-directory': '' },
    mesos: { master: dcos.mesos.masterAddress },
  });
  const sandbox = await mkdtemp(join(dcos.directory, 'kubernetes-'));
  for (const name of app.fetch.map(({ uri }) => basename(uri))) {
    if (name === basename(CONTROL_PLANE_SCRIPT)) await cp(CONTROL_PLANE_SCRIPT, join(sandbox, name));
    else await writeScript(join(sandbox, name), `touch ${name}.started; exec sleep 600`);
  }
  await mkdir(join(sandbox, 'secrets'));
  for (const { containerPath } of app.container.volumes) {
    await writeFile(join(sandbox, containerPath), createOrderKey().pem);
  }
  const [clientPort, statusPort] = await freePorts(2);
  const env = {
    ...dcos.image.environment,
    ...app.env,
    MESOS_SANDBOX: sandbox,
    PORT_ETCD: String(clientPort),
    PORT_PROXY: String(statusPort),
    ETCD_MESOS_DNS_SERVERS: (await startMesosNames(context, dcos.mesos)).address,
  };
  const [program, ...args] = dcos.image.enter;
  const task = spawn(program, [...args, '/bin/sh', '-c', app.cmd], {
    env,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(task, 'exit');
  context.onTestFinished(async () => {
    task.kill();
    await exited;
  });
  await until('kube-apiserver to start', WAIT_MS_MAX, () => {
    if (task.exitCode !== null) throw new GiveUp(`the Kubernetes app exited with ${task.exitCode}`);
    return existsSync(join(sandbox, 'kube-apiserver.started'));
  });
  return `http://127.0.0.1:${clientPort}`;
}
