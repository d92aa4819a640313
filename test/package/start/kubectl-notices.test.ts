import { readdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, type TestContext, test } from 'vitest';
import { silentPort } from '../../silent-port.ts';
import {
  type KubectlSite,
  lacksKubectlSite,
  nodeOf,
  type Plane,
  type Plugin,
  startKubectlSite,
  taskAt,
  unpackPlugin,
} from './kubectl-site.ts';

let plugin: Plugin;

beforeAll(async () => {
  if (!lacksKubectlSite) plugin = await unpackPlugin();
});
afterAll(() => plugin?.remove());

interface Trial {
  readonly site: KubectlSite;
  readonly plane: Plane;
  /** Expects kubectl to run, and returns stderr. */
  readonly notices: () => Promise<string>;
}

/** The app has two running tasks, so a healthy call says nothing. */
async function start(context: TestContext): Promise<Trial> {
  const site = await startKubectlSite(context, plugin);
  const plane = await site.startPlane();
  site.apps.set('kubernetes', { tasks: [plane.task, { ...plane.task, id: 'twin' }] });

  const notices = async (): Promise<string> => {
    const { code, lines, stderr } = await site.run(['get', 'pods']);
    expect([code, lines[1]]).toEqual([0, 'get']);
    return stderr;
  };
  return { site, plane, notices };
}

const listOf = (...items: readonly object[]): object => ({ metadata: {}, items });
const stepsFor = (port: number): string =>
  `dcos node deactivate agent-${port} && dcos marathon task stop --wipe kube.${port}`;

test.skipIf(lacksKubectlSite)(
  'dcos kubectl waits for a new control plane that is alive, but does not answer yet',
  async (context) => {
    const { site, plane, notices } = await start(context);
    const tasks = [{ ...plane.task, healthCheckResults: [{ alive: true }] }];
    site.apps.set('kubernetes', { tasks, versionInfo: { lastConfigChangeAt: new Date().toISOString() } });

    const hasGivenUp = (): boolean =>
      site.routerRequests.some(({ line }) => /apps\/kubernetes( |$)/.test(line));
    plane.read = () => (hasGivenUp() ? listOf(nodeOf('a', 'True')) : null);

    expect(await notices()).toContain('waiting for the control plane');
  },
);

test.skipIf(lacksKubectlSite)(
  'dcos kubectl goes on waiting for a new control plane when Marathon stops answering',
  async (context) => {
    const { site, plane, notices } = await start(context);
    const versionInfo = { lastConfigChangeAt: new Date().toISOString() };
    site.apps.set('kubernetes', { tasks: [plane.task], versionInfo });

    let refusalsLeft = 3;
    let hasServed = false;
    plane.read = () => {
      refusalsLeft -= 1;
      if (refusalsLeft === 1) site.marathon = 503;

      hasServed = refusalsLeft < 0;
      return hasServed ? listOf(nodeOf('a', 'True')) : { kind: 'Status', reason: 'ServiceUnavailable' };
    };

    expect(await notices()).toContain('waiting for the control plane');
    expect(hasServed).toBe(true);
  },
);

describe.skipIf(lacksKubectlSite)('dcos kubectl beside a dead node', () => {
  test('reports on the first node’s successor', async (context) => {
    const { site, plane, notices } = await start(context);
    plane.read = () => listOf(nodeOf('127.0.0.1', 'Unknown'));
    site.apps.set('kubernetes-first-node', { tasks: [plane.task] });
    site.apps.set('kubernetes-next-node', { tasks: [], instances: 1, version: '2' });

    expect(await notices()).toContain('dcos marathon debug details /kubernetes-next-node');
  });

  test('names an unreachable Node, but none that is unready or out of service', async (context) => {
    const { plane, notices } = await start(context);
    const taints = [{ key: 'node.kubernetes.io/out-of-service' }];
    const others = [
      nodeOf('a', 'True'),
      nodeOf('b', 'False'),
      { ...nodeOf('c', 'Unknown'), spec: { taints } },
    ];
    plane.read = () => listOf(...others, nodeOf('10.0.0.15', 'Unknown'));

    expect((await notices()).split('\n')).toEqual([
      'dcos kubectl: The Node 10.0.0.15 is unreachable, and may still run pods.',
      expect.stringMatching(/host is off.*: dcos kubectl delete node 10\.0\.0\.15$/),
      '',
    ]);
  });

  test('does not advise the deletion that it is carrying out', async (context) => {
    const { site, plane } = await start(context);
    plane.read = () => listOf(nodeOf('a', 'True'), nodeOf('b', 'Unknown'), nodeOf('c', 'Unknown'));

    expect((await site.run(['delete', 'node', 'b'])).stderr).toContain('The Node c is unreachable');
    expect((await site.run(['delete', 'node/b', 'node/c'])).stderr).toBe('');
  });

  test('does not call the first node starting while its host is dead', async (context) => {
    const { site, plane, notices } = await start(context);
    plane.read = () => listOf(nodeOf('127.0.0.1', 'Unknown'));
    site.apps.set('kubernetes-first-node', { tasks: [taskAt(1)] });

    expect(await notices()).toMatch(/^.*no ready node.*\n.*Node 127.0.0.1 is unreachable.*\n.*\n$/);
  });

  test('says nothing to a user who may not list Nodes', async (context) => {
    const { plane, notices } = await start(context);
    plane.read = () => ({ kind: 'Status', reason: 'Forbidden' });

    expect(await notices()).toBe('');
  });

  test('reads all Nodes of a large cluster once a minute, and names five', async (context) => {
    const { site, plane, notices } = await start(context);
    const nodes = Array.from({ length: 500 }, (_, at) => nodeOf(`n${at}`, at < 490 ? 'True' : 'Unknown'));
    const firstPage = { metadata: { continue: 'more' }, items: nodes.slice(0, 10) };
    plane.read = (url) => (url.includes('limit=10') ? firstPage : listOf(...nodes));
    const surveys = (): number => plane.requests.filter((url) => url.includes('resourceVersion=0')).length;

    expect(await notices()).toContain('The Nodes n490, n491, n492, n493, n494 and 5 more are unreachable');
    expect([await notices(), surveys()]).toEqual(['', 1]);

    const folder = path.join(site.home, '.kube/cache/etcd-mesos');
    const stamp = (await readdir(folder)).find((name) => name.endsWith('.node-survey')) ?? '';
    await writeFile(path.join(folder, stamp), `${Date.now() - 61_000}`);
    expect(await notices()).toContain('n490');

    // Without a place for the time, each call would read them all.
    await rm(folder, { recursive: true });
    await writeFile(folder, '');
    expect([await notices(), surveys()]).toEqual(['', 2]);
  });
});

describe.skipIf(lacksKubectlSite)('dcos kubectl with one control plane', () => {
  test.for([
    [1, 'To add one'],
    [2, 'dcos marathon debug details /kubernetes'],
  ] as const)('of %i says once what that costs', async ([instances, advice], context) => {
    const { site, plane, notices } = await start(context);
    site.apps.set('kubernetes', { instances, tasks: [plane.task] });

    expect(await notices()).toMatch(new RegExp(`there is no API.*\n.*${advice}`));
    expect(await notices()).toBe('');

    site.apps.set('kubernetes', { instances, tasks: [{ ...plane.task, id: 'successor' }] });
    expect(await notices()).toContain(advice);
  });

  test('says nothing while the second stages on a living host', async (context) => {
    const { site, plane, notices } = await start(context);
    site.apps.set('kubernetes', { tasks: [plane.task, { ...plane.task, id: 'new', state: 'TASK_STAGING' }] });

    expect(await notices()).toBe('');
  });
});

describe.skipIf(lacksKubectlSite)('dcos kubectl, when a task stages on a silent host,', () => {
  test('names the steps instead of waiting for a new install', async (context) => {
    const { site } = await start(context);
    const port = await silentPort(context);
    const versionInfo = { lastConfigChangeAt: new Date().toISOString() };
    site.apps.set('kubernetes', { versionInfo, tasks: [taskAt(port, 'TASK_STAGING')] });

    const { lines, stderr } = await site.run(['get']);
    expect(lines).toEqual([]);
    expect(stderr).toContain(stepsFor(port));
    expect(stderr).not.toContain('waiting');
  });

  test('names them beside a running task that is dead too', async (context) => {
    const { site, notices } = await start(context);
    const [running, staging] = [await silentPort(context), await silentPort(context)];
    site.apps.set('kubernetes', { tasks: [taskAt(running), taskAt(staging, 'TASK_STAGING')] });

    expect(await notices()).toMatch(new RegExp(`${stepsFor(running)}.*${stepsFor(staging)}`, 's'));
  });

  test('names them once beside a control plane that serves', async (context) => {
    const { site, plane, notices } = await start(context);
    const port = await silentPort(context);
    site.apps.set('kubernetes', { tasks: [plane.task, taskAt(port, 'TASK_STAGING')] });

    expect(await notices()).toContain(stepsFor(port));
    expect(await notices()).toBe('');
  });

  test('names them for the first node', async (context) => {
    const { site, plane, notices } = await start(context);
    const port = await silentPort(context);
    plane.read = () => listOf();
    site.apps.set('kubernetes-first-node', { tasks: [taskAt(port, 'TASK_STAGING')] });

    expect(await notices()).toContain(stepsFor(port));
  });
});
