import { expect, type TestContext, test } from 'vitest';
import {
  type KubernetesApp,
  renderKubernetes,
  renderKubernetesNode,
} from '../../../scripts/package/kubernetes-app.ts';
import { EXAMPLE_DOWNLOADS } from '../../../scripts/package/universe-files.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { shownAppSchema } from '../../../src/runtime/kubernetes/first-node-app.ts';
import { createJsonApi } from '../../../src/runtime/kubernetes/json-api.ts';
import type { AgentRoom } from '../../../src/runtime/kubernetes/master-questions.ts';
import { NodeKeeper } from '../../../src/runtime/kubernetes/node-keeper.ts';
import { explainMissingNode } from '../../../src/runtime/kubernetes/node-notice.ts';
import { RETRY_MS, UNPLACED_MS, UNUSED_ROOM_MS } from '../../../src/runtime/kubernetes/node-search.ts';
import { keepApps, type Task } from '../../package/marathon.ts';
import { serveMarathon } from '../../package/marathon-api.ts';
import { clock, until } from '../../wait.ts';
import { createFakeNodes } from './fake-nodes.ts';

const PLANE = '/team/kube';
const NODE = '/team/kube-first-node';
const NEXT = '/team/kube-next-node';
const WAIT_MS = 60_000;

const planeWith = (node: object = {}, kubernetes: object = {}): KubernetesApp =>
  renderKubernetes({
    kubernetes: { name: 'team/kube', 'hostname-pattern': 'keys\\.[12]', ...kubernetes },
    node,
  });

/** Marathon tries the hosts in their order. */
async function startSite(context: TestContext, hosts: string[], exitCodes = new Map<string, number>()) {
  const apps = keepApps<KubernetesApp, Task & { end(state: string): void }>(context, {
    hasSecrets: true,
    hosts: () => hosts,
    passes: () => Promise.resolve(true),
    launch: ({ id }, host) => {
      const { promise: ended, resolve } = Promise.withResolvers<Awaited<Task['ended']>>();
      const code = NODE.endsWith(id) ? exitCodes.get(host) : undefined;
      if (code !== undefined)
        resolve({ state: 'TASK_FAILED', message: `Command exited with status ${code}` });
      const end = (state: string): void => resolve({ state });
      return Promise.resolve({
        host,
        ports: [1, 2],
        ended,
        end,
        kill: () => Promise.resolve(end('TASK_KILLED')),
      });
    },
  });
  const transport = createHttpTransport();
  context.onTestFinished(() => transport.close());

  let nowMs = 0;
  const said: string[] = [];
  const master = { agents: [] as readonly AgentRoom[] | null };
  const nodes = createFakeNodes();
  const keeper = new NodeKeeper({
    api: nodes.api,
    knock: nodes.knock,
    marathon: createJsonApi('Marathon', `http://127.0.0.1:${await serveMarathon(context, apps)}`, transport),
    appId: PLANE,
    clock: { ...clock, monotonicMs: () => nowMs, sleep: () => Promise.resolve() },
    master: {
      readAgents: () => (master.agents ? Promise.resolve(master.agents) : Promise.reject(new Error('down'))),
      readGoneAgents: () => Promise.resolve([]),
      readTaskStates: () => Promise.resolve([]),
    },
    say: (line) => said.push(line),
  });
  const shown = () => shownAppSchema.safeParse(apps.answer(`/v2/apps${NODE}`)).data?.app ?? null;
  const stepUntil = <T>(what: string, find: () => T | undefined) =>
    until(what, WAIT_MS, async () => {
      await keeper.step();
      return find();
    });

  return {
    apps,
    keeper,
    master,
    nodes,
    said,
    shown,
    stepUntil,
    install: async (app = planeWith()): Promise<void> => {
      apps.put(app);
      await apps.deployed(PLANE);
    },
    placed: async (): Promise<string | undefined> =>
      (await stepUntil('a node', () => apps.running(NODE)[0]))?.host,
    pass: async (durationMs: number): Promise<void> => {
      await keeper.step();
      nowMs += durationMs;
      await keeper.step();
    },
  };
}

test('the first node is the app of kubernetes-node, with the options of the section node', () => {
  const node = { cpus: 3, labels: 'a=b', 'secrets-directory': '/etc/node keys' };
  const first = JSON.parse(planeWith(node).env['FIRST_NODE_APP'] ?? '') as unknown;
  const added = renderKubernetesNode({
    node: { ...node, name: NODE.slice(1), 'control-plane': 'team/kube' },
  });

  expect(first).toEqual({ ...added, env: { ...added.env, KUBE_MARATHON_URL: 'http://leader.mesos:8080' } });
  expect(() => planeWith({ 'kubelet-args': '", "a": "' })).toThrow('node.kubelet-args');
  expect(renderKubernetes({}, { ...EXAMPLE_DOWNLOADS, kubernetes: undefined }).env['FIRST_NODE_APP']).toBe(
    '',
  );
});

test('the node keeps off the agents with the keys, also when its host dies', async (context) => {
  const hosts = ['keys.1', 'keys.2', 'a', 'b'];
  const site = await startSite(context, hosts);
  await site.install();
  expect(await site.placed()).toBe('a');

  const [task] = site.apps.running(NODE);
  hosts.splice(2, 1);
  task?.end('TASK_UNREACHABLE');
  await task?.ended;
  expect(
    await site.stepUntil('another host', () => site.apps.running(NODE).find(({ host }) => host !== 'a')),
  ).toMatchObject({
    host: 'b',
  });
});

test.for([
  [['keys.1', 'keys.2'], 1, 'keys.2'],
  [['keys.1'], 2, 'keys.1'],
] as const)('with only %j, it comes nearer after %i waits', async ([hosts, waits, host], context) => {
  const site = await startSite(context, [...hosts]);
  await site.install();
  await site.keeper.step();

  for (let wait = 0; wait < waits; wait += 1) {
    expect(site.apps.running(NODE)).toEqual([]);
    await site.pass(UNPLACED_MS);
  }
  expect(await site.placed()).toBe(host);
});

test('the node keeps off the agents of every scheduler', async (context) => {
  const site = await startSite(context, ['keys.1', 'etcd-1', 'other-1', 'a']);
  for (const name of ['etcd', 'other']) {
    const app = renderKubernetesNode({ node: { name, 'hostname-pattern': `${name}-\\d` } });
    site.apps.put({ ...app, labels: { ETCD_MESOS_ORDER_KEY: name } });
  }

  await site.install();

  expect(await site.placed()).toBe('a');
});

const ROOM = { host: 'a', cpus: 2, mem: 4096, door: null };

test.for([
  ['has room', [ROOM], UNUSED_ROOM_MS],
  ['may have room', null, RETRY_MS],
  [
    'is full',
    [
      { ...ROOM, mem: 4095 },
      { ...ROOM, host: 'keys.2' },
    ],
    UNPLACED_MS,
  ],
] as const)('the node waits for an agent without keys that %s', async ([, agents, waitMs], context) => {
  const site = await startSite(context, ['keys.1', 'keys.2']);
  site.master.agents = agents;
  await site.install();
  await site.keeper.step();
  const version = site.shown()?.version;

  await site.pass(waitMs - 1);
  expect(site.shown()?.version).toBe(version);

  await site.pass(1);
  expect(await site.placed()).toBe('keys.2');
});

test('a node that had to take an agent with keys leaves it when its task ends', async (context) => {
  const hosts = ['keys.1', 'keys.2'];
  const site = await startSite(context, hosts);
  await site.install();
  await site.keeper.step();
  await site.pass(UNPLACED_MS);
  await site.placed();

  hosts.push('a');
  site.master.agents = [ROOM];
  await site.pass(RETRY_MS);
  const [task] = site.apps.running(NODE);
  expect(task?.host).toBe('keys.2');

  // Marathon's own relaunch must not come before the keeper's step.
  hosts.splice(1, 1);
  task?.end('TASK_FAILED');
  await site.stepUntil('the first wish', () => site.shown()?.constraints.join().includes('[12]'));
  expect(await site.placed()).toBe('a');
});

test('unfit agents are passed over and named, and get another try', async (context) => {
  const exitCodes = new Map([
    ['10.0.0.1', 3],
    ['10.0.0.2', 4],
  ]);
  const site = await startSite(context, ['keys.1', ...exitCodes.keys()], exitCodes);
  await site.install(planeWith({ 'hostname-pattern': '10\\..*' }));
  await site.stepUntil('both refusals', () => site.shown()?.constraints.join().includes('0\\.2'));

  const shown = site.shown();
  expect(explainMissingNode(PLANE, shown && { ...shown, id: NODE })).toMatch(
    /10.0.0.1 lacks .*containerd.*dcos task log --completed team_kube-first-node\S+ stderr\n.*10.0.0.2 lacks the keys.*\n.*waits for an agent/,
  );

  exitCodes.delete('10.0.0.2');
  for (const waitMs of [UNPLACED_MS, UNPLACED_MS, RETRY_MS]) await site.pass(waitMs);
  expect(await site.placed()).toBe('10.0.0.2');
});

test('only a change of the node’s own options restarts it', async (context) => {
  const site = await startSite(context, ['keys.1', 'a']);
  await site.install();
  await site.placed();
  const version = site.shown()?.version;

  await site.install(planeWith({}, { mem: 4096 }));
  await site.pass(RETRY_MS);
  expect(site.shown()?.version).toBe(version);

  await site.install(planeWith({ mem: 2048 }));
  await site.keeper.step();
  expect(site.shown()).toMatchObject({ mem: 2048 });

  await site.install(planeWith({ enabled: false }));
  await site.keeper.step();
  expect(site.shown()).toBeNull();
});

test('a control plane that is stopped removes the node only if it was uninstalled', async (context) => {
  const site = await startSite(context, ['keys.1']);
  await site.install();
  await site.keeper.run(AbortSignal.abort());
  expect(site.shown()).not.toBeNull();

  await site.apps.remove(PLANE);
  await site.keeper.run(AbortSignal.abort());
  expect(site.apps.answer('/v2/apps')).toEqual({ apps: [] });
});

test('somebody else’s app of that name is left alone', async (context) => {
  const site = await startSite(context, ['keys.1']);
  site.apps.put(renderKubernetesNode({ node: { name: NODE.slice(1), cpus: 7 } }));
  await site.pass(0);
  await site.install();
  await site.pass(RETRY_MS);

  expect(site.shown()).toMatchObject({ cpus: 7 });
  expect(site.said).toEqual([expect.stringContaining('somebody else has created')]);
});

/** The node serves on `a`, and every other host has room. */
async function startServing(context: TestContext, hosts: string[], node: object = {}) {
  const site = await startSite(context, hosts);
  site.master.agents = hosts.map((host) => ({ ...ROOM, host, door: { host, port: 5051 } }));
  await site.install(planeWith(node));
  expect(await site.placed()).toBe('a');
  site.nodes.join('a', { taskId: site.shown()?.tasks[0]?.id ?? '', hasWork: true });

  const successor = async (): Promise<string> => {
    const host = await site.stepUntil('a successor', () => site.apps.running(NEXT)[0]?.host);
    site.nodes.join(host);
    await site.keeper.step();
    return host;
  };
  const nodeApps = (): readonly string[] => [NODE, NEXT].filter((id) => site.apps.answer(`/v2/apps${id}`));
  return { ...site, successor, nodeApps };
}

test('a silent node gets a successor at once, and its app goes when Mesos has given it up', async (context) => {
  const hosts = ['keys.1', 'a', 'dead', 'b', 'c'];
  const site = await startServing(context, hosts, { 'secrets-directory': '' });
  const [task] = site.apps.running(NODE);

  site.nodes.silence('a', 'dead');
  expect(await site.successor()).toBe('b');
  expect(site.apps.running(NODE)).toEqual([task]);
  expect(site.apps.answer(`/v2/apps${NEXT}`)).toMatchObject({
    app: { secrets: { 'ca-crt': { source: 'team/kube-next-node/ca-crt' } } },
  });

  hosts.splice(1, 2);
  task?.end('TASK_UNREACHABLE');
  await site.stepUntil('one app', () => site.nodeApps().length === 1);
  await site.pass(RETRY_MS);
  expect(site.nodeApps()).toEqual([NEXT]);

  site.nodes.silence('b');
  expect(await site.placed()).toBe('c');
});

test('a successor does not wait for agents that have no room', async (context) => {
  const site = await startServing(context, ['keys.1', 'keys.2', 'a']);

  site.nodes.silence('a');

  expect(await site.successor()).toBe('keys.2');
});

const REBOOTED = { isOverdue: true, answer: 'refused', hasWork: true, taskId: 'ended' } as const;

test('after a reboot, the node returns to its host, and the successor goes', async (context) => {
  const site = await startServing(context, ['keys.1', 'a', 'b']);
  const [task] = site.apps.running(NODE);
  site.nodes.silence('a');
  await site.successor();

  site.nodes.join('a', REBOOTED);
  task?.end('TASK_GONE');
  await site.stepUntil('the next task', () => site.apps.running(NODE).find((one) => one !== task));
  await site.keeper.step();
  expect(site.nodeApps()).toEqual([NODE, NEXT]);

  site.nodes.join('a');
  await site.keeper.step();
  expect(site.nodeApps()).toEqual([NODE]);
  expect(site.apps.running(NODE)).toMatchObject([{ host: 'a' }]);
});

/** Marathon prefers `b`, and has started the node there before the keeper's next step. */
async function rebootBeside(context: TestContext, hasWork: boolean) {
  const hosts = ['keys.1', 'a', 'b'];
  const site = await startServing(context, hosts);

  hosts.reverse();
  site.nodes.join('a', { ...REBOOTED, hasWork });
  site.apps.running(NODE)[0]?.end('TASK_GONE');
  await until('the task on b', WAIT_MS, () => site.apps.running(NODE)[0]?.host === 'b');

  const awaitHost = (host: string) => site.stepUntil(host, () => site.apps.running(NODE)[0]?.host === host);
  return { ...site, hosts, awaitHost };
}

test('after a reboot, the node is brought back to its pods, and moves on if that host has no room', async (context) => {
  const site = await rebootBeside(context, true);
  await site.awaitHost('a');
  const [task] = site.apps.running(NODE);
  await site.pass(RETRY_MS);
  expect(site.apps.running(NODE)).toEqual([task]);

  site.hosts.splice(site.hosts.indexOf('a'), 1);
  task?.end('TASK_GONE');
  await until('the task’s end', WAIT_MS, () => site.apps.running(NODE).length === 0);
  await site.pass(UNPLACED_MS - 1);
  expect(site.shown()?.constraints).toContainEqual(['hostname', 'LIKE', 'a']);

  await site.pass(1);
  await site.awaitHost('b');
});

test.for([
  ['no pods wait for it', false, false],
  ['it has got pods elsewhere', true, true],
] as const)('after a reboot, the node is not brought back if %s', async ([, atHome, elsewhere], context) => {
  const site = await rebootBeside(context, atHome);
  const version = site.shown()?.version;

  site.nodes.join('b', { hasWork: elsewhere });
  await site.pass(RETRY_MS);

  expect(site.shown()?.version).toBe(version);
});

test('an earlier reboot does not keep the app of a host that has died since', async (context) => {
  const hosts = ['keys.1', 'a', 'b'];
  const site = await startServing(context, hosts);
  const [first] = site.apps.running(NODE);
  first?.end('TASK_GONE');
  const second = await site.stepUntil('the next task', () =>
    site.apps.running(NODE).find((one) => one !== first),
  );
  site.nodes.join('a', { hasWork: true });

  site.nodes.silence('a');
  await site.successor();
  hosts.splice(1);
  second?.end('TASK_UNREACHABLE');

  await site.stepUntil('one app', () => site.nodeApps().length === 1);
  expect(site.nodeApps()).toEqual([NEXT]);
});

test('a firewall that hides all agents does not keep the successor away', async (context) => {
  const site = await startServing(context, ['keys.1', 'a', 'b']);

  site.nodes.silence('keys.1', 'a', 'b');

  expect(await site.successor()).toBe('b');
});

test('a node that was only cut off keeps its pods, and its successor stays for as long as it has some', async (context) => {
  const site = await startServing(context, ['keys.1', 'a', 'b']);
  const tasks = site.apps.running(NODE);
  site.nodes.silence('a');
  await site.successor();

  site.nodes.join('a', { hasWork: true });
  site.nodes.join('b', { hasWork: true });
  await site.pass(RETRY_MS);
  expect(site.nodeApps()).toEqual([NODE, NEXT]);

  site.nodes.join('b');
  await site.keeper.step();
  expect(site.nodeApps()).toEqual([NODE]);
  expect(site.apps.running(NODE)).toEqual(tasks);
});

test.for([
  ['etcd has taken no heartbeat', { isOverdue: true }],
  ['a firewall hides its kubelet', { answer: 'silent' }],
  ['the silent Node is an earlier task’s', { isOverdue: true, answer: 'refused', taskId: 'earlier' }],
] as const)('there is no successor if %s', async ([, state], context) => {
  const site = await startServing(context, ['keys.1', 'a', 'b']);

  site.nodes.join('a', state);
  await site.pass(RETRY_MS);

  expect(site.nodeApps()).toEqual([NODE]);
});

test('an uninstall removes the node and its successor', async (context) => {
  const site = await startServing(context, ['keys.1', 'a', 'b']);
  site.nodes.silence('a');
  await site.successor();

  await site.apps.remove(PLANE);
  await site.keeper.run(AbortSignal.abort());

  expect(site.nodeApps()).toEqual([]);
});
