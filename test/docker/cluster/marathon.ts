import { randomUUID } from 'node:crypto';
import { GenericContainer, Wait } from 'testcontainers';
import { describeError } from '../../../src/base/errors.ts';
import { createFixedMasterSource } from '../../../src/mesos/master-source.ts';
import { type ConnectionEvent, SchedulerConnection } from '../../../src/mesos/scheduler-connection.ts';
import type { Call, Offer, ReceivedTaskStatus, TaskInfo } from '../../../src/mesos/wire.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { createSystemRandom } from '../../../src/runtime/machine/random.ts';
import type { MarathonApp } from '../../package/cosmos.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, GiveUp, until } from '../../wait.ts';
import { IMAGE } from '../image.ts';
import type { DataCenter, Host } from './data-center.ts';
import { FIRST_PORT, supportsImages } from './mesos-commands.ts';

export const SCHEDULER_HOST = 'scheduler';
const DEPLOY_MS = 300_000;

const KEYS = '/etc/etcd-mesos';
/** What a new cluster with its state in ZooKeeper needs. Every scheduler finds these files. */
export const KEY_FILES = {
  ETCD_MESOS_ZK_AUTH_FILE: `${KEYS}/zk.auth`,
  ETCD_MESOS_ORDER_KEY_FILE: `${KEYS}/order-key.pem`,
} as const;
const KEYS_VOLUME = { container_path: KEYS, host_path: KEYS, mode: 'RO' } as const;
const KEY_CONTENTS = [
  { target: KEY_FILES.ETCD_MESOS_ZK_AUTH_FILE, content: `etcd:${randomUUID()}\n`, mode: 0o444 },
  { target: KEY_FILES.ETCD_MESOS_ORDER_KEY_FILE, content: createOrderKey().pem, mode: 0o444 },
];

/** Replaces the running app, as Marathon would. Resolves with the URL of the app's port once the app is healthy. */
export type Deploy = (app: MarathonApp) => Promise<string>;

/** Runs apps as Mesos tasks. If this Mesos cannot run images, they run directly in Docker. */
export async function startMarathon(dataCenter: DataCenter, cleanups: AsyncDisposableStack): Promise<Deploy> {
  return supportsImages ? await deployOnMesos(dataCenter, cleanups) : deployInDocker(dataCenter);
}

function deployInDocker(dataCenter: DataCenter): Deploy {
  let host: Host | null = null;
  return async (app) => {
    await host?.container.stop({ timeout: 10_000 });
    const container = new GenericContainer(IMAGE)
      .withCommand([...app.args])
      .withEnvironment(environmentOf(app))
      .withUser(app.user)
      .withCopyContentToContainer(KEY_CONTENTS)
      .withResourcesQuota({ memory: app.mem / 1024 })
      .withWaitStrategy(Wait.forHealthCheck())
      .withStartupTimeout(DEPLOY_MS);
    host = await dataCenter.addContainer(SCHEDULER_HOST, container);
    return `http://${host.ip}:${FIRST_PORT}`;
  };
}

async function deployOnMesos(dataCenter: DataCenter, cleanups: AsyncDisposableStack): Promise<Deploy> {
  // The disk is too small for a member, so failures of the members' agents do not affect the scheduler.
  const { ip, container } = await dataCenter.addAgent(SCHEDULER_HOST, { runsImages: true, diskMb: 2048 });
  await container.copyContentToContainer(KEY_CONTENTS);
  let pending: MarathonApp | null = null;
  let taskId: string | null = null;
  const statuses = new Map<string | null, ReceivedTaskStatus>();
  const send = (call: Call): void =>
    void connection
      .call(call)
      .catch((error: unknown) => console.log(`${call.type}: ${describeError(error)}`));
  const onOffer = (offer: Offer): void => {
    const isWanted = offer.hostname === SCHEDULER_HOST;
    const answer = { offer_ids: [offer.id], filters: { refuse_seconds: isWanted ? 0.5 : 3600 } };
    const hasPort = offer.resources.some(({ ranges }) => ranges?.range[0]?.begin === FIRST_PORT);
    if (pending === null || !isWanted || !hasPort) {
      send({ type: 'DECLINE', decline: answer });
      return;
    }
    const task = taskOf(pending, offer);
    [pending, taskId] = [null, task.task_id.value];
    send({
      type: 'ACCEPT',
      accept: { ...answer, operations: [{ type: 'LAUNCH', launch: { task_infos: [task] } }] },
    });
  };
  const onEvent = (received: ConnectionEvent): void => {
    if (received.kind !== 'event') return;
    const { event } = received;
    if (event.type === 'OFFERS') event.offers.offers.forEach(onOffer);
    if (event.type !== 'UPDATE') return;
    const { agent_id, task_id, uuid } = event.update.status;
    statuses.set(task_id.value, event.update.status);
    if (agent_id !== undefined && uuid !== undefined)
      send({ type: 'ACKNOWLEDGE', acknowledge: { agent_id, task_id, uuid } });
  };
  const connection: SchedulerConnection = subscribe(dataCenter.masterUrl, onEvent, cleanups);
  return async (app) => {
    if (taskId !== null) send({ type: 'KILL', kill: { task_id: { value: taskId } } });
    [pending, taskId] = [app, null];
    await until('the app passes its health check', DEPLOY_MS, async () => {
      const { state, message, healthy } = statuses.get(taskId) ?? {};
      if (state !== 'TASK_FAILED' && state !== 'TASK_ERROR') return healthy;
      const stderr = `/var/lib/mesos/slaves/*/frameworks/*/executors/${taskId}/runs/latest/stderr`;
      throw new GiveUp(
        `the app failed: ${message}\n${(await container.exec(['sh', '-c', `tail ${stderr}`])).output}`,
      );
    });
    return `http://${ip}:${FIRST_PORT}`;
  };
}

function subscribe(
  masterUrl: string,
  onEvent: (event: ConnectionEvent) => void,
  cleanups: AsyncDisposableStack,
): SchedulerConnection {
  const transport = createHttpTransport();
  const connection = new SchedulerConnection({
    transport,
    clock,
    random: createSystemRandom(),
    log: silentLogger,
    masters: createFixedMasterSource(masterUrl),
    frameworkInfo: () => ({
      user: 'root',
      name: 'marathon',
      roles: ['slave_public'],
      capabilities: [{ type: 'MULTI_ROLE' }, { type: 'PARTITION_AWARE' }],
    }),
    frameworkId: null,
    onEvent,
  });
  const stop = new AbortController();
  const running = connection.run(stop.signal);
  cleanups.defer(async () => {
    stop.abort();
    await running;
    await transport.close();
  });
  return connection;
}

function taskOf(app: MarathonApp, offer: Offer): TaskInfo {
  const variables = Object.entries(environmentOf(app)).map(([name, value]) => ({ name, value }));
  return {
    name: app.id,
    task_id: { value: randomUUID() },
    agent_id: offer.agent_id,
    resources: [
      { name: 'cpus', type: 'SCALAR', scalar: { value: app.cpus } },
      { name: 'mem', type: 'SCALAR', scalar: { value: app.mem } },
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: FIRST_PORT, end: FIRST_PORT }] } },
    ],
    command: { shell: false, arguments: app.args, user: app.user, environment: { variables } },
    container: {
      type: 'MESOS',
      volumes: [KEYS_VOLUME],
      mesos: { image: { type: 'DOCKER', docker: { name: app.container.docker.image } } },
    },
    health_check: {
      type: 'HTTP',
      http: { port: FIRST_PORT, path: app.healthChecks[0]?.path ?? '' },
      delay_seconds: 0,
      interval_seconds: 2,
      grace_period_seconds: DEPLOY_MS / 1000,
    },
  };
}

/** The app's variables, and those that Marathon adds. */
function environmentOf({ id, env }: MarathonApp): Record<string, string> {
  const plain = Object.entries(env).filter(
    (entry): entry is [string, string] => typeof entry[1] === 'string',
  );
  return {
    ...Object.fromEntries(plain),
    MARATHON_APP_ID: id,
    PORT0: `${FIRST_PORT}`,
    PORT_API: `${FIRST_PORT}`,
  };
}
