import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readProcessTable } from '../../src/local/containers/process-table.ts';
import { LAUNCH_VARIABLE, type Launch, peerUrlOf, supervisorUrlOf } from '../../src/protocol/launch.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { Order, OrderBody, Receipt } from '../../src/protocol/orders.ts';
import { createOrderKey, signOrder } from '../../src/protocol/signature.ts';
import { createConnector } from '../../src/runtime/http/connector.ts';
import { PROGRAM } from '../built-program.ts';
import { freePorts, until } from '../wait.ts';

/** A member whose volume and ports stay the same while supervisors are started and stopped. */
export interface SupervisedMember {
  readonly launch: Launch;
  readonly sandbox: string;
  readonly volumePath: string;
  /** The path of a second volume, mounted at `wal`. The volume is used only if `launch.wal` is set. */
  readonly walPath: string;
  /** Starts a supervisor as a new task and waits until it responds. */
  start(changes?: StartChanges): Promise<void>;
  /** Starts a supervisor and returns its exit code and output. */
  startAndFail(changes?: StartChanges): Promise<Ended>;
  status(): Promise<MemberStatus>;
  statusWhere(
    what: string,
    condition: (status: MemberStatus) => boolean,
    limitMs?: number,
  ): Promise<MemberStatus>;
  order(body: OrderBody, envelope?: Partial<Envelope>, pin?: string): Promise<Receipt>;
  /** Prepares and starts a cluster with one member, and waits until it is healthy. */
  bootstrap(): Promise<MemberStatus>;
  signal(name: 'SIGTERM' | 'SIGKILL'): void;
  /** Resolves when the most recently started supervisor has exited. */
  readonly ended: Promise<Ended>;
  close(): Promise<void>;
}
interface StartChanges {
  readonly launch?: Partial<Launch>;
  readonly env?: Record<string, string>;
  /** The entry script of another release. */
  readonly program?: string;
}
export interface Envelope {
  readonly epoch: number;
  readonly attempt: number;
  readonly generation: number;
  readonly counter: number;
  readonly task: string;
  readonly access: Order['access'];
}
export interface Ended {
  readonly code: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
}

export const TOKEN = 'token-1';

/** An order to resume the member with its existing data. */
export const resume = (changes: Partial<(OrderBody & { kind: 'start' })['args']> = {}): OrderBody => ({
  kind: 'start',
  args: {
    mode: 'resume',
    token: TOKEN,
    initialCluster: [],
    clusterId: null,
    memberId: null,
    floor: null,
    ...changes,
  },
});

export const key = createOrderKey().key;
/**
 * At startup, a supervisor kills all other processes with the same cluster and seat, assuming that they are left over
 * from the previous task. Test files run in parallel, so each file needs a unique cluster name.
 */
const CLUSTER = `cluster-${randomUUID()}`;

export async function createSupervisedMember(
  etcdBinary: string,
  settings: Partial<Launch> = {},
): Promise<SupervisedMember> {
  const sandbox = await mkdtemp(join(tmpdir(), 'etcd-mesos-member-'));
  // As in Mesos, the volumes are in the agent's directory and are symlinked into the sandbox.
  const agent = await mkdtemp(join(tmpdir(), 'etcd-mesos-agent-'));
  const [volumePath, walPath] = [join(agent, 'volume'), join(agent, 'wal')];
  for (const directory of [volumePath, walPath]) await mkdir(directory);
  await symlink(volumePath, join(sandbox, 'volume'));
  await symlink(walPath, join(sandbox, 'wal'));
  const [peer = 0, client = 0, supervisor = 0] = await freePorts(3);
  const base: Launch = {
    protocol: 1,
    framework: 'framework-1',
    cluster: CLUSTER,
    slot: 'etcd-0',
    seat: 'seat-1',
    task: 'etcd-0__0',
    schedulerKey: key.publicKey,
    volume: { path: 'volume', id: 'volume-1' },
    host: '127.0.0.1',
    ports: { peer, client, supervisor },
    etcdBinary,
    etcd: { heartbeatIntervalMs: 50, electionTimeoutMs: 500, quotaBytes: 2 ** 28, snapshotCount: 10_000 },
    ...settings,
  };
  let launch = base;
  let tasks = 0;
  let counter = 0;
  const children: { child: ChildProcess; ended: Promise<Ended> }[] = [];
  const etcdPids = new Set<number>();
  const { members, close } = createConnector({ orderKey: () => key });

  const spawnNext = (changes: StartChanges = {}) => {
    tasks += 1;
    launch = { ...base, task: `${base.slot}__${tasks}`, ...changes.launch };
    const child = spawn(process.execPath, [changes.program ?? PROGRAM, 'run-member'], {
      cwd: sandbox,
      env: { PATH: process.env['PATH'] ?? '', [LAUNCH_VARIABLE]: JSON.stringify(launch), ...changes.env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let [stdout, stderr] = ['', ''];
    child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    const ended = new Promise<Ended>((resolve) => {
      child.once('exit', (code, signal) => {
        setTimeout(() => resolve({ code, signal, stdout, stderr }), 50);
      });
    });
    children.push({ child, ended });
    return { child, ended };
  };

  const status = async (): Promise<MemberStatus> => {
    const now = await members.status(supervisorUrlOf(launch), null, AbortSignal.timeout(2000));
    if (now.etcd !== null && now.etcd.pid > 0) etcdPids.add(now.etcd.pid);
    return now;
  };
  const statusWhere: SupervisedMember['statusWhere'] = async (what, condition, limitMs = 15_000) =>
    await until(what, limitMs, async () => {
      const now = await status();
      if (condition(now)) return now;
      throw new Error(`status is ${JSON.stringify(now)}`);
    });

  const order: SupervisedMember['order'] = async (body, envelope = {}, pin = undefined) => {
    counter += 1;
    const signed = signOrder(
      {
        id: `order-${counter}`,
        cluster: launch.cluster,
        task: launch.task,
        epoch: 1,
        attempt: 1,
        generation: 1,
        counter,
        ...envelope,
        ...body,
      },
      key,
    );
    return await members.order(supervisorUrlOf(launch), signed, AbortSignal.timeout(20_000), pin);
  };

  const latest = () => {
    const last = children.at(-1);
    if (last === undefined) throw new Error('no supervisor was started');
    return last;
  };

  return {
    get launch() {
      return launch;
    },
    sandbox,
    volumePath,
    walPath,
    async start(changes) {
      const { ended, child } = spawnNext(changes);
      void ended.then(({ code, stdout, stderr }) => {
        if (code !== 0 && code !== null)
          console.log(`supervisor ${child.pid} exited with code ${code}\n${stdout}\n${stderr}`);
      });
      await until('the supervisor responds', 20_000, status);
    },
    startAndFail: async (changes) => await spawnNext(changes).ended,
    status,
    statusWhere,
    order,
    async bootstrap() {
      const tls = (await status()).tls?.stored?.setup;
      await order({ kind: 'prepare', args: { token: TOKEN } });
      await order({
        kind: 'start',
        args: {
          mode: 'bootstrap',
          token: TOKEN,
          initialCluster: [{ name: launch.slot, peerUrl: peerUrlOf({ ...launch, tls }) }],
          clusterId: null,
          memberId: null,
          floor: null,
        },
      });
      return await statusWhere(
        'etcd is healthy and has confirmed a quorum',
        ({ probe, floor, identity }) =>
          probe !== null && probe.confirmedMembers !== null && floor !== null && identity?.clusterId !== null,
      );
    },
    signal: (name) => void latest().child.kill(name),
    get ended() {
      return latest().ended;
    },
    async close() {
      for (const { child } of children) child.kill('SIGKILL');
      await Promise.all(children.map(({ ended }) => ended));
      await until('etcd has exited', 10_000, async () => [...etcdPids].every((pid) => !isAlive(pid)));
      await close();
      for (const directory of [sandbox, agent]) await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Returns false for a zombie process. */
export function isAlive(pid: number): boolean {
  return readProcessTable().has(pid);
}
