import { randomUUID } from 'node:crypto';
import path from 'node:path';
import type { Logger } from '../../src/base/ports.ts';
import { hasPort, rangesOf } from '../../src/framework/placement/resources.ts';
import { basicHeaders } from '../../src/mesos/credentials.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import { type ConnectionEvent, SchedulerConnection } from '../../src/mesos/scheduler-connection.ts';
import type { Call, Offer, ReceivedTaskStatus, TaskInfo } from '../../src/mesos/wire.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createSystemRandom } from '../../src/runtime/machine/random.ts';
import type { MesosLogin } from '../../src/runtime/trial/local-up.ts';
import { IMAGE } from './image.ts';
import { HUB_ADDRESS, hostOf, shareLoopback } from './machine.ts';

/*
 * Marathon's side towards Mesos, inside private-machine.sh. It runs the command of an app as a Mesos task, with Marathon's
 * variables and discovery info, but without a container. test/package/marathon.ts adds restarts and deployments.
 */

const LAUNCH_MS_MAX = 120_000;
const LIVE_STATES = ['TASK_STAGING', 'TASK_STARTING', 'TASK_RUNNING', 'TASK_KILLING'];
const QUIET: Logger = { debug() {}, info() {}, warn() {}, error() {}, child: () => QUIET };

/** The parts of a rendered app that are used. */
export interface App {
  readonly id: string;
  readonly cmd: string;
  readonly cpus: number;
  readonly mem: number;
  readonly taskKillGracePeriodSeconds: number;
  readonly env: Readonly<Record<string, string>>;
  readonly fetch: readonly { readonly uri: string }[];
  readonly requirePorts?: boolean | undefined;
  readonly portDefinitions: readonly { readonly name: string; readonly port: number }[];
  readonly container: { readonly volumes?: readonly { readonly containerPath: string }[] };
}

export interface MarathonOptions {
  readonly masterUrl: string;
  /** For a master that requires frameworks to authenticate. */
  readonly login?: MesosLogin;
  /** Returns the file for a URI and its last part, or `null` if the task finds that program on the machine. */
  readonly programs: (name: string, uri: string) => string | null;
  /** The directory that make-secrets.sh has written. */
  readonly secrets: string;
  /** The file that `makeImages` has written. */
  readonly image: string;
  /** The loopback port of Marathon's API. Without it, a control plane starts no first node. */
  readonly apiPort?: number;
  /** More variables for every task, such as a PATH with etcd-mesos and node. */
  readonly env: Readonly<Record<string, string>>;
}

export interface Task {
  readonly id: string;
  readonly appId: string;
  readonly host: string;
  readonly ports: readonly number[];
  /** Resolves with the task's last status. */
  readonly ended: Promise<ReceivedTaskStatus>;
  /** Asks Mesos to kill the task, and waits for its end. */
  kill(): Promise<ReceivedTaskStatus>;
}

export interface LaunchOptions {
  /** Whether the host has a network of its own, as that of a node must. */
  readonly isolated?: boolean;
  readonly id?: string;
}

export interface Marathon {
  /** The master's address for tasks with a network of their own. */
  readonly masterAddress: string;
  /** Starts a task on the agent of this name, and waits until it runs. */
  launch(app: App, hostname: string, options?: LaunchOptions): Promise<Task>;
  close(): Promise<void>;
}

interface Launch {
  readonly app: App;
  readonly hostname: string;
  readonly isolated: boolean;
  readonly started: PromiseWithResolvers<unknown>;
  readonly ended: PromiseWithResolvers<ReceivedTaskStatus>;
  /** `null` until an offer is accepted. */
  ports: readonly number[] | null;
}

export function startMarathon(options: MarathonOptions): Marathon {
  const launches = new Map<string, Launch>();
  // A call that is lost shows as a launch that times out.
  const send = (call: Call): void => void connection.call(call).catch(() => undefined);
  const onOffer = (offer: Offer): void => {
    const [id, launch] = [...launches].find(([, one]) => !one.ports && one.hostname === offer.hostname) ?? [];
    const ports = launch && portsFor(launch.app, offer);
    const answer = { offer_ids: [offer.id], filters: { refuse_seconds: launch ? 1 : 3600 } };
    if (!id || !ports) {
      send({ type: 'DECLINE', decline: answer });
      return;
    }
    launch.ports = ports;
    const task_infos = [taskInfoOf(id, launch, ports, offer, options)];
    send({ type: 'ACCEPT', accept: { ...answer, operations: [{ type: 'LAUNCH', launch: { task_infos } }] } });
  };
  const onStatus = (status: ReceivedTaskStatus): void => {
    const { agent_id, task_id, uuid, state, message = '' } = status;
    if (agent_id && uuid) send({ type: 'ACKNOWLEDGE', acknowledge: { agent_id, task_id, uuid } });
    const launch = launches.get(task_id.value);
    if (state === 'TASK_RUNNING') launch?.started.resolve(status);
    if (LIVE_STATES.includes(state)) return;
    launches.delete(task_id.value);
    launch?.started.reject(new Error(`${task_id.value} did not start: ${state} ${message}`));
    launch?.ended.resolve(status);
  };
  const { connection, close } = subscribe(options, (received) => {
    if (received.kind !== 'event') return;
    if (received.event.type === 'OFFERS') received.event.offers.offers.forEach(onOffer);
    if (received.event.type === 'UPDATE') onStatus(received.event.update.status);
  });
  return {
    masterAddress: `${HUB_ADDRESS}:${new URL(options.masterUrl).port}`,
    launch: async (
      app,
      hostname,
      { isolated = false, id = `${partsOf(app.id).join('_')}.${randomUUID()}` } = {},
    ) => {
      const [started, ended] = [Promise.withResolvers(), Promise.withResolvers<ReceivedTaskStatus>()];
      const launch: Launch = { app, hostname, isolated, started, ended, ports: null };
      launches.set(id, launch);
      // A refusal that was on its way may arrive after the first REVIVE.
      const reviving = setInterval(() => launch.ports ?? send({ type: 'REVIVE' }), 500);
      const late = new Error(
        `${hostname} has not started ${app.id} with ${app.cpus} CPUs and ${app.mem} MiB`,
      );
      const timer = setTimeout(() => started.reject(late), LAUNCH_MS_MAX);
      await started.promise.finally(() => [reviving, timer].forEach(clearTimeout));
      const kill = (): Promise<ReceivedTaskStatus> => {
        send({ type: 'KILL', kill: { task_id: { value: id } } });
        return ended.promise;
      };
      return { id, appId: app.id, host: hostname, ports: launch.ports ?? [], ended: ended.promise, kill };
    },
    close,
  };
}

function subscribe({ masterUrl, login }: MarathonOptions, onEvent: (event: ConnectionEvent) => void) {
  const transport = createHttpTransport();
  const capabilities = ['MULTI_ROLE', 'RESERVATION_REFINEMENT', 'PARTITION_AWARE', 'TASK_KILLING_STATE'];
  const connection = new SchedulerConnection({
    transport,
    clock: createSystemClock(),
    random: createSystemRandom(),
    log: QUIET,
    masters: createFixedMasterSource(masterUrl),
    ...(login && { masterHeaders: basicHeaders(login.principal, login.secret) }),
    frameworkInfo: () => ({
      ...(login && { principal: login.principal }),
      user: 'root',
      name: 'marathon',
      roles: ['*'],
      // As with Marathon, the agents record the tasks, which outlive a master that hangs.
      checkpoint: true,
      failover_timeout: 7 * 24 * 3600,
      capabilities: capabilities.map((type) => ({ type })),
    }),
    frameworkId: null,
    onEvent,
  });
  const stop = new AbortController();
  const running = connection.run(stop.signal);
  const close = async (): Promise<void> => {
    stop.abort();
    await running.finally(() => transport.close());
  };
  return { connection, close };
}

const partsOf = (appId: string): readonly string[] => appId.split('/').filter((part) => part !== '');
const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

/** Chooses ports at random, as Marathon does, unless the app requires some that the agent offers. Returns `null` if the offer is too small for the app. */
function portsFor(app: App, { resources }: Offer): readonly number[] | null {
  const offered = (name: string) => resources.find((resource) => resource.name === name);
  const count = app.portDefinitions.length;
  const ranges = offered('ports')?.ranges?.range ?? [];
  const range = ranges.find(({ begin, end }) => end - begin + 1 >= count);
  const fits = (['cpus', 'mem'] as const).every((name) => (offered(name)?.scalar?.value ?? 0) >= app[name]);
  if (!range || !fits) return null;

  const required = app.portDefinitions.map(({ port }) => port);
  if (app.requirePorts && required.every((port) => hasPort(ranges, port))) return required;
  const first = range.begin + Math.floor(Math.random() * (range.end - range.begin + 2 - count));
  return app.portDefinitions.map((_, at) => first + at);
}

function taskInfoOf(
  id: string,
  { app, hostname, isolated }: Launch,
  numbers: readonly number[],
  offer: Offer,
  { programs, secrets, image, env, apiPort }: MarathonOptions,
): TaskInfo {
  const host = hostOf(hostname, isolated);
  const isNode = 'KUBE_NODE_DIR' in app.env;
  if (isolated && !isNode) shareLoopback(hostname, numbers);
  const ports = app.portDefinitions.map(({ name }, at) => ({
    name,
    number: numbers[at] ?? 0,
    protocol: 'tcp',
  }));
  const apiUrl = apiPort === undefined ? '' : `http://${isolated ? HUB_ADDRESS : '127.0.0.1'}:${apiPort}`;
  const variables = {
    ...env,
    ...app.env,
    ...Object.fromEntries(ports.map(({ name, number }) => [`PORT_${name.toUpperCase()}`, `${number}`])),
    HOST: hostname,
    MESOS_TASK_ID: id,
    KUBE_MARATHON_URL: app.env['KUBE_MARATHON_URL'] ? apiUrl : '',
    MARATHON_APP_ID: `/${partsOf(app.id).join('/')}`,
    MARATHON_APP_RESOURCE_CPUS: app.cpus.toFixed(3),
    MARATHON_APP_RESOURCE_MEM: app.mem.toFixed(1),
    // Apache Mesos sets this.
    MESOS_SLAVE_ID: offer.agent_id.value,
    ...(isNode ? { KUBE_NODE_DIR: host.directory, KUBE_PAUSE_IMAGE: IMAGE } : {}),
  };
  const files = [
    ...app.fetch.map(({ uri }) => [programs(path.basename(uri), uri), path.basename(uri)] as const),
    ...(app.container.volumes ?? []).map(
      ({ containerPath: file }) =>
        [path.join(secrets, isNode ? 'node' : '', path.basename(file)), file] as const,
    ),
    [isNode ? image : null, 'busybox.image'] as const,
  ];
  // Apache Mesos sets this too. Its executor gets the task's variables, and would try to listen on this address.
  const withAddress = ['env', `LIBPROCESS_IP=${host.address}`];
  const steps = [
    'mkdir secrets',
    ...files.flatMap(([source, name]) => (source === null ? [] : `ln -s ${quoted(source)} ${quoted(name)}`)),
    // In an image, Mesos does not start a task in its sandbox.
    'cd /',
    `exec ${[...host.enter, ...withAddress, 'sh', '-c', app.cmd].map(quoted).join(' ')}`,
  ];
  const name = partsOf(app.id).toReversed().join('.');
  return {
    name,
    task_id: { value: id },
    agent_id: offer.agent_id,
    resources: [
      { name: 'cpus', type: 'SCALAR', scalar: { value: app.cpus } },
      { name: 'mem', type: 'SCALAR', scalar: { value: app.mem } },
      {
        name: 'ports',
        type: 'RANGES',
        ranges: { range: rangesOf(numbers) },
      },
    ],
    command: {
      value: steps.join(' && '),
      environment: { variables: Object.entries(variables).map(([key, value]) => ({ name: key, value })) },
    },
    kill_policy: { grace_period: { nanoseconds: app.taskKillGracePeriodSeconds * 1e9 } },
    discovery: { visibility: 'FRAMEWORK', name, ports: { ports } },
  };
}
