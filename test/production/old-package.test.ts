import { afterEach, beforeEach, expect, test } from 'vitest';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import { createOperatorClient } from '../../src/mesos/operator-client.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import type { ZooKeeperSession } from '../../src/zookeeper/port.ts';
import { connectTo } from '../contract/zookeeper/real.ts';
import { lacksZooKeeper, skipUnless, skipWithout } from '../needs.ts';
import { keysForZooKeeper } from '../readme-set-up.ts';
import { clock, until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { installOldPackage, type OldPackage } from './old-package.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from './trial.ts';

const EXIT_NOT_FIRST_START = 8;

let trial: Trial;
let old: OldPackage;
let zooKeeperUrl: string;
let session: ZooKeeperSession;
/** The options that store the state at the old package's `etcd.zk`. */
let sharedPath: readonly string[];
/** The environment of the next scheduler. */
let environment: Record<string, string>;
const cleanups: ((hasFailed: boolean) => Promise<unknown>)[] = [];

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const server = await startZooKeeper();
  const client = connectTo([server.port], { sessionTimeoutMs: 30_000 });
  cleanups.unshift(client.close, server.dispose);
  session = await client.session();
  zooKeeperUrl = `zk://${server.address}`;
  sharedPath = ['--zk-framework-persist', `${zooKeeperUrl}/etcd`];
  environment = {};
});
afterEach(async ({ task }) => {
  for (const cleanup of cleanups.splice(0)) await cleanup(task.result?.state === 'fail');
});

async function install(revision: 1 | 2, options: Parameters<typeof startTrial>[2] = {}): Promise<void> {
  trial = await startTrial('old-package', 1, { environment, ...options });
  cleanups.unshift(trial.end);
  old = await installOldPackage(revision, trial.mesos, session);
  cleanups.unshift(old.disconnect);
}

function withKeys(args: readonly string[]): readonly string[] {
  return args.includes('--zk-framework-persist') ? [...args, ...keysForZooKeeper(trial.directory)] : args;
}

/** Everything that must stay the same. A SUBSCRIBE would add a framework, or put our label on the old one. */
async function inventory() {
  const transport = createHttpTransport();
  const master = createOperatorClient({
    transport,
    clock,
    masters: createFixedMasterSource(trial.mesos.masterUrl),
  });
  const signal = AbortSignal.timeout(PHASE_MS_MAX);
  try {
    const { frameworks, completed_frameworks: completed } = await master.getFrameworks(signal);
    const { tasks, unreachable_tasks: unreachable } = await master.getTasks(signal);
    const { agents } = await master.getAgents(signal);
    return {
      frameworks: [...frameworks, ...completed].map(({ framework_info: info, connected }) => ({
        info,
        connected,
      })),
      tasks: tasks.map(({ task_id: id, state }) => ({ id, state })),
      unreachable: unreachable.map(({ task_id: id }) => id),
      reserved: agents.flatMap(({ total_resources: all }) =>
        all.filter(({ reservations = [] }) => reservations.length > 0),
      ),
      nodes: await Promise.all(old.nodes.map(async (node) => await session.stat(node))),
    };
  } finally {
    await transport.close();
  }
}

async function expectRefusal(sign: string, ...args: readonly string[]): Promise<void> {
  const before = await inventory();
  const { code, stderr } = await trial.start(...args).ended;
  expect(stderr).toContain(sign);
  expect(stderr).toContain('1. Install etcd-mesos under another name');
  expect(code).toBe(EXIT_NOT_FIRST_START);
  expect(await inventory()).toEqual(before);
}

async function expectNewCluster(...args: readonly string[]): Promise<void> {
  const scheduler = trial.start('--cluster-size', '1', ...withKeys(args));
  await until(
    'a healthy cluster',
    PHASE_MS_MAX,
    async () => (await scheduler.view()).health.state === 'healthy',
  );
  expect((await scheduler.view()).framework.id).not.toBe(old.frameworkId);
  await scheduler.stop();
}

/** Does what Cosmos does before it removes the Marathon app. */
async function uninstall(...args: readonly string[]): Promise<void> {
  environment['SDK_UNINSTALL'] = 'true';
  const scheduler = trial.start(...withKeys(args));
  delete environment['SDK_UNINSTALL'];
  const statusOf = async (path: string): Promise<number> =>
    (await fetch(`${scheduler.apiUrl()}${path}`, { signal: AbortSignal.timeout(5_000) })).status;
  await until(
    'a complete deploy plan',
    PHASE_MS_MAX,
    async () => (await statusOf('/v1/plans/deploy')) === 200,
  );
  expect(await scheduler.stop()).toBe(0);
}

async function disconnectOld(): Promise<void> {
  await old.disconnect();
  await until('the master to notice', PHASE_MS_MAX, async () =>
    (await inventory()).frameworks.every(({ connected }) => !connected),
  );
}

async function tearDownOld(): Promise<void> {
  await disconnectOld();
  await trial.callMaster({ type: 'TEARDOWN', teardown: { framework_id: { value: old.frameworkId } } });
  await until('the old task to end', PHASE_MS_MAX, async () => (await inventory()).tasks.length === 0);
}

test.each([1, 2] as const)(
  'a start over revision %i is refused before the framework registers',
  async (revision) => {
    await install(revision);
    await expectRefusal(`framework ${old.frameworkId} (scheduler connected, tasks: 1)`, ...sharedPath);

    await disconnectOld();
    const sign = `framework ${old.frameworkId} (scheduler not connected, tasks: 1)`;
    for (const mode of ['auto', 'new', 'adopt']) await expectRefusal(sign, '--bootstrap', mode);

    trial.mesos.stopAgent(0);
    await until(
      'an unreachable task',
      PHASE_MS_MAX,
      async () => (await inventory()).unreachable.length === 1,
    );
    await expectRefusal(sign);
  },
);

test.each([1, 2] as const)(
  'revision %i survives an uninstall over it and a new cluster beside it',
  async (revision) => {
    await install(revision);
    await disconnectOld();
    const before = await inventory();
    const state =
      revision === 1 ? sharedPath : ['--zk-framework-persist', `${zooKeeperUrl}/dcos-service-etcd`];
    await expectRefusal(old.idNode, ...state);
    await uninstall(...state);
    expect(await inventory()).toEqual(before);

    await expectNewCluster('--framework-name', 'etcd-new', ...sharedPath);
    await uninstall('--framework-name', 'etcd-new', ...sharedPath);
    expect(await inventory()).toEqual({ ...before, frameworks: [...before.frameworks, expect.anything()] });
  },
);

test('the volumes of revision 2 are found after its framework is gone', async () => {
  await install(2);
  await tearDownOld();
  await expectRefusal('volume old-volume of role etcd-role on agent-1');
});

test('the nodes that an uninstall of revision 1 leaves behind do not prevent a new cluster', async () => {
  await install(1);
  await tearDownOld();
  await expectNewCluster(...sharedPath);
});

test('a cluster that the master hides is found in the ZooKeeper of the masters, until its node is deleted', async () => {
  const hidden = [{ principals: { type: 'ANY' }, users: { type: 'NONE' } }];
  const access = {
    credentials: { operator: 'secret' },
    realms: [],
    acls: { view_frameworks: hidden, view_tasks: hidden },
  };
  await install(1, { access, zookeeper: `${zooKeeperUrl}/mesos` });
  await old.disconnect();
  expect((await inventory()).frameworks).toEqual([]);
  await expectRefusal(`ZooKeeper node ${zooKeeperUrl}${old.idNode}`, '--bootstrap=new');

  await session.remove(old.idNode, null);
  await expectNewCluster('--bootstrap=new');
});
