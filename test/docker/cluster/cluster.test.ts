import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { IMAGE_LAYOUT } from '../../../src/protocol/image-layout.ts';
import { createSchedulerClient, type SchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { type MarathonApp, renderApp } from '../../package/cosmos.ts';
import { until } from '../../wait.ts';
import { docker } from '../docker-command.ts';
import { IMAGE, prepareImage } from '../image.ts';
import { agentsOf, type DataCenter, startDataCenter } from './data-center.ts';
import { publishImage } from './image-archive.ts';
import { type Deploy, KEY_FILES, startMarathon } from './marathon.ts';
import { MASTER, supportsImages } from './mesos-commands.ts';
import { type WatchedService, watchService } from './service.ts';

const { missing } = await prepareImage();
if (missing !== null) console.log(`skipped: ${missing}`);

const TOKEN = 'the-token-of-this-test';
const WITHOUT_IMAGES = 'agent-3';
const LIMIT_MS = 240_000;
/** Revision 2 had fixed ports by default, which three members can use only on separate hosts. */
const OPTIONS = {
  node: { cpus: 1.0, mem: 256 },
  etcd: { client_port: 2379, peer_port: 2380 },
  service: { api_token: TOKEN },
  mesos: { master: MASTER },
  recovery: { unreachable_timeout_seconds: 5 },
};

const cleanups = new AsyncDisposableStack();
let dataCenter: DataCenter;
let deploy: Deploy;
let api: SchedulerClient;
let service: WatchedService;

// The tests share one cluster and run in order.
describe.skipIf(missing !== null)('the package’s app on a Mesos in containers', () => {
  beforeAll(async () => {
    dataCenter = await startDataCenter(cleanups);
    if (supportsImages) await publishImage(IMAGE, dataCenter.registry, ['first', 'second']);
    await Promise.all(['agent-1', 'agent-2', WITHOUT_IMAGES].map(addAgent));
    deploy = await startMarathon(dataCenter, cleanups);
    await install(appWith('first'));
    service = watchService(() => api.view(), cleanups);
  });
  afterAll(() => cleanups.disposeAsync());

  test('members run as nobody, from the image where agents support it and from the tarball elsewhere', async () => {
    const view = await service.whole('installed');
    for (const { hostname, etcdVersion } of view.members) {
      const usesImage = supportsImages && hostname !== WITHOUT_IMAGES;
      const program = usesImage ? IMAGE_LAYOUT.etcdBinary : './etcd-mesos/bin/etcd';
      expect(await etcdsOn(hostname ?? '')).toEqual([`65534 ${program}`]);
      expect(etcdVersion).toMatch(/^3\.6\./);
      const isReported = view.warnings.some(
        ({ code, message }) => code === 'image-not-used' && message.includes(` ${hostname} `),
      );
      expect(isReported).toBe(!usesImage);
    }
  });

  test('a new image is rolled out, and every member keeps its data', async () => {
    const before = await api.view();
    await install(appWith('second'));
    expect(tasksOf(await service.whole('a new scheduler'))).toEqual(tasksOf(before));
    await api.post('/v1/plans/update/start', {});
    const after = await service.whole('updated', (view) =>
      tasksOf(view).every((task) => !tasksOf(before).includes(task)),
    );
    expect(after.members.map(({ memberId }) => memberId)).toEqual(
      before.members.map(({ memberId }) => memberId),
    );
  });

  test('the cluster heals when the leader’s agent is disconnected from the network', async () => {
    await addAgent('agent-4');
    const host = await replacedAfter('disconnected', ['network', 'disconnect', dataCenter.network]);
    await cleanedUpAfter(host, ['network', 'connect', dataCenter.network]);
  });

  test('the cluster heals when the leader’s agent is paused', async () => {
    await cleanedUpAfter(await replacedAfter('paused', ['pause']), ['unpause']);
  });

  test('the cluster heals when the leader’s agent is killed', async () => {
    await cleanedUpAfter(await replacedAfter('killed', ['kill']), ['start']);
  });

  test('an uninstall leaves no process and no reservation', async () => {
    const app = appWith('second');
    await install({ ...app, env: { ...app.env, SDK_UNINSTALL: 'true' } });
    await until('the uninstall is complete', LIMIT_MS, async () => (await api.view()).uninstall?.done);
    for (const { hostname, reserved_resources_full: reserved } of await agentsOf(dataCenter.masterUrl)) {
      expect({ reserved, etcds: await etcdsOn(hostname) }).toEqual({ reserved: {}, etcds: [] });
    }
  });
});

function appWith(tag: string): MarathonApp {
  const app = renderApp(OPTIONS, { image: `etcd-mesos:${tag}` });
  return { ...app, env: { ...app.env, ...KEY_FILES, ETCD_MESOS_TLS: 'off', ETCD_MESOS_ARCHIVE: 'none' } };
}

const tasksOf = ({ members }: PublishedView): readonly (string | null)[] => members.map(({ task }) => task);
const idOf = (host: string): string => dataCenter.host(host).container.getId();

async function install(app: MarathonApp): Promise<void> {
  api = createSchedulerClient(await deploy(app), { token: TOKEN });
}

async function addAgent(name: string): Promise<void> {
  await dataCenter.addAgent(name, { runsImages: supportsImages && name !== WITHOUT_IMAGES, diskMb: 10_240 });
}

/** Applies a Docker command to the leader's agent, and waits until its member is replaced. Returns the agent's name. */
async function replacedAfter(fault: string, command: readonly string[]): Promise<string> {
  const host = await until(
    'a leader',
    LIMIT_MS,
    async () => (await api.view()).members.find(({ leader }) => leader)?.hostname,
  );
  await docker([...command, idOf(host)]);
  await service.whole(`${host} ${fault}`, ({ members }) =>
    members.every(({ hostname }) => hostname !== host),
  );
  return host;
}

/** Brings an agent back, and waits until the scheduler has removed the old member from it. */
async function cleanedUpAfter(host: string, command: readonly string[]): Promise<void> {
  await docker([...command, idOf(host)]);
  await until(`${host} has no reservation`, LIMIT_MS, async () => {
    const agent = (await agentsOf(dataCenter.masterUrl)).find(({ hostname }) => hostname === host);
    return agent !== undefined && Object.keys(agent.reserved_resources_full).length === 0;
  });
  expect(await etcdsOn(host)).toEqual([]);
  await service.whole(`${host} is back`);
}

/** Lists the etcd processes on a host as `<user ID> <program>`. */
async function etcdsOn(host: string): Promise<readonly string[]> {
  const processes = await docker(['exec', idOf(host), 'ps', '-e', '-o', 'uid=,args=']);
  return [...processes.matchAll(/^ *(\d+ \S*\/etcd) /gm)].map(([, found = '']) => found);
}
