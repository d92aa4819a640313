import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { identify, isAlive } from '../../src/local/containers/process-table.ts';
import { MEMBER_VARIABLE, memberMark } from '../../src/member/etcd-command.ts';
import { createProcOrphans } from '../../src/member/proc-orphans.ts';
import { LAUNCH_VARIABLE } from '../../src/protocol/launch.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { launch } from '../member/model-member.ts';
import { silentLogger } from '../silent-logger.ts';
import { createModelEtcd, silentObserver } from '../sim/model-etcd.ts';
import { createChance } from '../sim/prng.ts';
import { createSimDisk } from '../sim/sim-disk.ts';
import { type SimMember, startSimMember } from '../sim/sim-member.ts';
import { createSimOrphans } from '../sim/sim-orphans.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { freePorts, until } from '../wait.ts';
import { type LeftBehind, type OrphansFixture, orphansContract } from './orphans.ts';

const anotherLaunch = {
  ...launch,
  slot: 'etcd-1',
  seat: 'seat-2',
  task: 'etcd-1__1',
  ports: { peer: 12380, client: 12379, supervisor: 12378 },
};
const launchOf = (seat: 'own' | 'another') => (seat === 'own' ? launch : anotherLaunch);

describe('orphans on this machine', () => {
  orphansContract(createReal);

  test('throws an error that includes the PID if a process does not exit', async () => {
    const fixture = await createReal({ kill: () => {} });
    onTestFinished(() => fixture.close());
    const etcd = await fixture.leaveEtcd('own');
    const sweep = fixture.orphans.sweep(AbortSignal.abort());
    await expect(sweep).rejects.toMatchObject({
      code: 'still-alive',
      message: expect.stringContaining(`pid ${etcd.pid}`),
    });
  });
});

describe('orphans in the simulation', () => orphansContract(createSimulated));

/** Spawns dummy processes that have the same names and environment variables as supervisors and etcd. */
async function createReal(
  options: { kill: (pid: number, signal: 'SIGKILL') => void } = { kill: process.kill.bind(process) },
): Promise<OrphansFixture> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-orphans-'));
  const [port = 0] = await freePorts(1);
  // Use a unique cluster ID so that the sweep cannot match unrelated processes on this machine.
  const cluster = directory;
  const children: ChildProcess[] = [];
  const spawnOrphan = async (program: string, args: string[], env: Record<string, string>, argv0: string) => {
    const child = spawn(program, args, { env, argv0, stdio: ['ignore', 'pipe', 'ignore'] });
    children.push(child);
    await once(child, 'spawn');
    const pid = child.pid ?? 0;
    // The `spawn` event can come before the kernel has set up the new program's arguments and environment.
    await until(
      'the environment to be visible',
      10_000,
      async () => (await readFile(`/proc/${pid}/environ`)).length > 0,
    );
    const identity = identify(pid);
    return { child, pid, isAlive: () => identity !== null && isAlive(identity) };
  };
  return {
    port,
    orphans: createProcOrphans({
      clock: createSystemClock(),
      cluster,
      seat: launch.seat,
      volumePath: directory,
      ports: [port],
      ownPid: process.pid,
      kill: options.kill,
    }),
    leaveSupervisor: async (seat) => {
      const env = { [LAUNCH_VARIABLE]: JSON.stringify({ ...launchOf(seat), cluster }) };
      return await spawnOrphan('/bin/sleep', ['600'], env, 'run-member');
    },
    leaveEtcd: async (seat, holds) => {
      const env = { [MEMBER_VARIABLE]: memberMark({ cluster, seat: launchOf(seat).seat }) };
      if (holds === undefined) return await spawnOrphan('/bin/sleep', ['600'], env, 'etcd');
      const script = `require('node:net').createServer().listen(${port}, '127.0.0.1', () => console.log('listens'))`;
      const left = await spawnOrphan(process.execPath, ['-e', script], env, 'etcd');
      await once(left.child.stdout, 'data');
      return left;
    },
    settle: async (promise) => await promise,
    close: async () => {
      for (const child of children) child.kill('SIGKILL');
      await Promise.all(
        children.map(async (child) => {
          if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
        }),
      );
      await rm(directory, { recursive: true, force: true });
    },
  };
}

async function createSimulated(): Promise<OrphansFixture> {
  const { host } = launch;
  const chance = createChance(1);
  const clock = createVirtualClock();
  const random = chance.stream('host');
  const reachable = () => true;
  const etcd = createModelEtcd({ clock, random, reachable, latencyMs: () => 1, observer: silentObserver });
  const disk = createSimDisk(etcd);
  const members = new Set<SimMember>();
  const volumeOf = (seat: 'own' | 'another') => `/volumes/${launchOf(seat).seat}`;

  const leaveSupervisor = async (seat: 'own' | 'another'): Promise<LeftBehind> => {
    disk.create(host, volumeOf(seat));
    const value = JSON.stringify(launchOf(seat));
    const member = startSimMember({
      host,
      spec: {
        containerId: 'container-1',
        taskId: launchOf(seat).task,
        command: { environment: { variables: [{ name: LAUNCH_VARIABLE, value }] } },
        healthCheck: null,
        killGraceMs: 1_000,
        volumes: [{ containerPath: 'volume', hostPath: volumeOf(seat) }],
      },
      clock,
      random,
      etcd,
      disk,
      // Hide the test's other orphans from this supervisor, so that it does not kill them.
      members: new Set(),
      log: silentLogger,
      stopping: () => {},
    });
    members.add(member);
    void member.exit.then(() => members.delete(member));
    return { pid: 1, isAlive: () => member.alive };
  };
  const leaveEtcd: OrphansFixture['leaveEtcd'] = async (seat, holds) => {
    const { peer, client } = holds === 'own' ? launch.ports : launchOf(seat).ports;
    const url = (port: number) => `http://${host}:${port}`;
    const left = await clock.during(
      etcd.processes(host).start({
        command: 'etcd',
        args: [
          '--name=left',
          `--data-dir=${volumeOf(seat)}/epoch-1/data`,
          `--initial-advertise-peer-urls=${url(peer)}`,
          `--listen-peer-urls=${url(peer)}`,
          `--listen-client-urls=${url(client)}`,
          `--advertise-client-urls=${url(client)}`,
          `--initial-cluster=left=${url(peer)}`,
        ],
        cwd: '/',
        env: {},
      }),
    );
    const isAlive = () => [...etcd.running].some(({ pid }) => pid === left.pid);
    await clock.runUntil(isAlive, 10_000);
    return { pid: left.pid, isAlive };
  };
  return {
    port: launch.ports.client,
    orphans: createSimOrphans({
      clock,
      random,
      host,
      launch,
      volumePath: volumeOf('own'),
      members,
      etcd,
      self: () => null,
    }),
    leaveSupervisor,
    leaveEtcd,
    settle: async (promise) => await clock.during(promise, 60_000),
    close: async () => {
      for (const member of members) member.kill({ orphan: false });
    },
  };
}
