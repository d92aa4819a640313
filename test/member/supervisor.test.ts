import { beforeEach, describe, expect, test } from 'vitest';
import { createMemoryDisk } from '../sim/memory-volume.ts';
import { createModelWorld, type ModelWorld, prepare, starts, untilEnded } from './model-member.ts';

let world: ModelWorld;
beforeEach(() => {
  world = createModelWorld();
});

describe('the supervisor lifecycle', () => {
  test('a member on an empty volume is idle, one whose volume is missing has failed and reports it', async () => {
    expect((await world.start()).status()).toMatchObject({ phase: 'idle', identity: null, problem: null });
    world.disk.lose();
    const next = await world.start();
    expect(next.status()).toMatchObject({ phase: 'failed', dataProblem: 'volume-missing' });
    expect(await next.give(prepare)).toMatchObject({ outcome: 'refused', problem: 'volume-missing' });
  });

  test('a volume that cannot be read is corrupt, one of another seat is foreign', async () => {
    await world.start();
    const foreign = await world.start({ volume: { path: 'volume', id: 'volume-2' } });
    expect(foreign.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-foreign' });
    world.disk.corrupt();
    expect((await world.start()).status()).toMatchObject({ phase: 'failed', dataProblem: 'corrupt' });
  });

  test('a disk that is full at first is tried again until it has space', async () => {
    world.disk.setFull(true);
    const supervisor = await world.start();
    expect(supervisor.status()).toMatchObject({ phase: 'failed', dataProblem: null });
    expect(supervisor.status().problem).toContain('no space');
    world.disk.setFull(false);
    await world.clock.advance(6000);
    expect(supervisor.status()).toMatchObject({ phase: 'idle', problem: null });
  });

  test('on SIGTERM it sends SIGTERM to etcd and rejects further orders', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    supervisor.stop.abort();
    const late = supervisor.give(starts('resume'));
    await world.clock.during(supervisor.ended);
    expect(world.processes.started.at(-1)?.result).toEqual({ code: null, signal: 'SIGTERM' });
    expect(await late).toMatchObject({ outcome: 'failed' });
    expect(world.processes.running()).toEqual([]);
  });

  test('an etcd that ignores SIGTERM is killed after the grace period', async () => {
    world.etcd.program = async (context) => {
      world.disk.setData(1, 'present');
      context.onTerminate(() => {});
      return await untilEnded(context);
    };
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const beforeMs = world.clock.monotonicMs();
    expect(await supervisor.give({ kind: 'stop', args: { graceMs: 3000 } })).toMatchObject({
      outcome: 'done',
    });
    expect(world.clock.monotonicMs() - beforeMs).toBe(3000);
    expect(supervisor.status()).toMatchObject({
      phase: 'stopped',
      etcd: { lastExit: { signal: 'SIGKILL' } },
    });
  });

  test('another process on our port is reported, and etcd is not started until it has ended', async () => {
    world.sweep = { killed: [], foreign: [{ port: 2379, process: { pid: 77, command: 'nginx' } }] };
    const supervisor = await world.start();
    expect(supervisor.status()).toMatchObject({
      phase: 'idle',
      problem: 'port 2379 is held by pid 77 (nginx)',
    });
    await supervisor.give(prepare);
    expect(await supervisor.give(starts('bootstrap'))).toMatchObject({
      outcome: 'failed',
      problem: 'etcd-refused',
      message: 'port 2379 is held by pid 77 (nginx)',
    });
    expect(supervisor.status()).toMatchObject({ phase: 'prepared', identity: { started: false } });
    world.sweep = { killed: [], foreign: [] };
    expect(await supervisor.give(starts('bootstrap'))).toMatchObject({ outcome: 'done' });
    expect(supervisor.status().problem).toBeNull();
  });
});

describe('starting', () => {
  test('the started flag is stored on the volume before etcd runs', async () => {
    const supervisor = await world.start();
    await supervisor.give(prepare);
    let stored: boolean | undefined;
    world.etcd.program = async (context) => {
      stored = (await world.disk.connect().readIdentity())?.started;
      return await untilEnded(context);
    };
    await supervisor.give(starts('bootstrap'));
    expect(stored).toBe(true);
  });

  test('once the started flag is stored, etcd never starts on an empty directory', async () => {
    const disk = world.disk.connect();
    await (await world.start()).give(prepare);
    const identity = await disk.readIdentity();
    if (identity === null) throw new Error('nothing was prepared');
    await disk.writeIdentity({ ...identity, started: true });
    const next = await world.start();
    expect(next.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-missing' });
    expect(await next.give(starts('bootstrap'))).toMatchObject({ problem: 'already-started' });
    expect(await next.give(starts('resume'))).toMatchObject({ problem: 'data-missing' });
    expect(world.processes.started).toEqual([]);
  });

  test('the first start may form a cluster, a later one cannot', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.runUntil(() => world.processes.started.length === 2, 1000);
    const states = world.processes.started.map(
      ({ spec }) => spec.args.find((argument) => argument.startsWith('--initial-cluster-state')) ?? '',
    );
    expect(states).toEqual(['--initial-cluster-state=new', '--initial-cluster-state=existing']);
    const [first] = world.processes.started;
    expect(first?.spec.command).toBe('setpriv');
    expect(first?.spec.args.slice(0, 4)).toEqual(['--pdeathsig', 'KILL', '--', 'etcd']);
    expect(first?.spec.args).toContain('--data-dir=/volume/epoch-1/data');
  });

  test('a new attempt can overwrite a failed bootstrap, but a formed cluster requires a new epoch', async () => {
    world.etcd.serves = false;
    const supervisor = await world.start();
    await supervisor.give(prepare);
    await supervisor.give(starts('bootstrap'));
    const again = await supervisor.give({ kind: 'prepare', args: { token: 'token-2' } }, { attempt: 2 });
    expect(again).toMatchObject({ outcome: 'done' });
    expect(world.processes.running()).toEqual([]);
    expect(supervisor.status()).toMatchObject({
      phase: 'prepared',
      identity: { attempt: 2, started: false },
    });

    world.etcd.serves = true;
    await supervisor.give(starts('bootstrap', { token: 'token-2' }), { attempt: 2 });
    await world.clock.runUntil(() => supervisor.status().identity?.clusterId === 'abc', 5000);
    const third = await supervisor.give({ kind: 'prepare', args: { token: 'token-3' } }, { attempt: 3 });
    expect(third).toMatchObject({ problem: 'already-started' });
    const epoch = await supervisor.give({ kind: 'prepare', args: { token: 'token-4' } }, { epoch: 2 });
    expect(epoch).toMatchObject({ outcome: 'done' });
    expect(supervisor.status()).toMatchObject({ phase: 'prepared', identity: { epoch: 2, attempt: 1 } });
    expect(await world.disk.connect().dataState(1)).toBe('present');
  });

  test('if the program cannot be run the order fails, and it is tried again', async () => {
    const supervisor = await world.start();
    await supervisor.give(prepare);
    const { program } = world.etcd;
    world.etcd.program = async (context) => {
      context.print('setpriv: failed to execute etcd: No such file or directory');
      return 127;
    };
    await supervisor.give(starts('bootstrap'));
    await world.clock.advance(1000);
    expect(supervisor.status()).toMatchObject({ phase: 'backing-off' });
    expect(supervisor.status().problem).toContain('failed to execute');
    world.etcd.program = program;
    await world.clock.runUntil(() => supervisor.status().phase === 'running', 60_000);
    await world.clock.runUntil(() => supervisor.status().problem === null, 5000);
  });
});

describe('L0', () => {
  test('etcd is restarted immediately, then with backoff, and a start order skips the delay', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    const startedAtMs: number[] = [];
    world.etcd.program = async (context) => {
      startedAtMs.push(world.clock.monotonicMs());
      context.print('{"level":"fatal","msg":"discovery failed","error":"the disk hiccups"}');
      return 1;
    };
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.advance(4000);
    const pauses = startedAtMs.slice(1).map((atMs, index) => atMs - (startedAtMs[index] ?? 0));
    expect(pauses.slice(0, 4)).toEqual([250, 500, 1000, 2000]);
    expect(supervisor.status()).toMatchObject({
      phase: 'backing-off',
      probe: null,
      problem: 'etcd exited with code 1: discovery failed: the disk hiccups',
    });
    const before = startedAtMs.length;
    expect(await supervisor.give(starts('resume'))).toMatchObject({ outcome: 'done' });
    await world.clock.advance(1);
    expect(startedAtMs.length).toBe(before + 1);
  });

  test('an exit caused by a full disk is blamed on the disk, not on the quota', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.program = async (context) => {
      const error = 'write /volume/epoch-1/data/member/snap/db: no space left on device';
      context.print(JSON.stringify({ level: 'fatal', msg: 'failed to commit tx', error }));
      return 1;
    };
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.runUntil(() => supervisor.status().phase === 'backing-off', 5000);
    await world.clock.advance(1000);
    expect(supervisor.status().problem).toMatch(
      /^the volume’s disk is full \(.*\); etcd exited with code 1: failed to commit tx: write .* no space left/,
    );
    expect(supervisor.status().dataProblem).toBeNull();
  });

  test('a stop order during the restart delay keeps etcd down', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.program = async () => 1;
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.runUntil(() => supervisor.status().phase === 'backing-off', 5000);
    await supervisor.give({ kind: 'stop', args: { graceMs: 0 } });
    const starts = world.processes.started.length;
    await world.clock.advance(60_000);
    expect(world.processes.started.length).toBe(starts);
    expect(supervisor.status().phase).toBe('stopped');
  });

  test('an etcd that could not join yet is started with the member list of a newer order', async () => {
    const supervisor = await world.start();
    await supervisor.give(prepare);
    world.etcd.program = async () => 1;
    const lists = [
      ['etcd-0', 'etcd-1', 'etcd-2'],
      ['etcd-0', 'etcd-1'],
    ];
    for (const names of lists) {
      const initialCluster = names.map((name, at) => ({ name, peerUrl: `http://10.0.0.${at + 1}:2380` }));
      await supervisor.give(starts('join', { clusterId: 'abc', memberId: 'f1', initialCluster }));
      await world.clock.runUntil(() => supervisor.status().phase === 'backing-off', 5000);
    }
    const [first, last] = [world.processes.started[0], world.processes.started.at(-1)];
    expect(first?.spec.args.join(' ')).toContain('etcd-2=');
    expect(last?.spec.args.join(' ')).not.toContain('etcd-2=');
  });

  test('etcd is not restarted if its log is missing', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.disk.setData(1, 'empty');
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.advance(60_000);
    expect(world.processes.started).toHaveLength(1);
    expect(supervisor.status()).toMatchObject({ phase: 'failed', dataProblem: 'data-missing' });
  });

  test('a removed member is never started again', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.etcd.program = async (context) => await untilEnded(context);
    const { processes } = world;
    await supervisor.give({ kind: 'stop', args: { graceMs: 0 } });
    world.etcd.program = async (context) => {
      context.print(
        '{"level":"warn","msg":"server error","error":"the member has been permanently removed from the cluster"}',
      );
      return 0;
    };
    await supervisor.give(starts('resume'));
    await world.clock.advance(60_000);
    expect(processes.started).toHaveLength(2);
    expect(supervisor.status()).toMatchObject({ phase: 'removed', etcd: { lastExit: { code: 0 } } });
    const next = await world.start();
    expect(next.status().phase).toBe('removed');
    expect(await next.give(starts('resume'))).toMatchObject({ outcome: 'refused', problem: 'removed' });
  });
});

describe('a disk that cannot be read for a moment', () => {
  test('is read again until that works, and the data is unchanged', async () => {
    await (await world.start()).bootstrap();
    world.disk.setUnreadable(true);
    const next = await world.start();
    expect(next.status()).toMatchObject({ phase: 'failed', dataProblem: null });
    expect(next.status().problem).toContain('EIO');
    world.disk.setUnreadable(false);
    await world.clock.advance(6_000);
    expect(next.status()).toMatchObject({ phase: 'stopped', identity: { started: true }, problem: null });
  });

  test('or is mounted late is read once it is mounted', async () => {
    await (await world.start()).bootstrap();
    const mounted = world.disk.copy();
    world.disk.restore(createMemoryDisk().copy());
    const next = await world.start();
    expect(next.status()).toMatchObject({ phase: 'idle', identity: null });
    world.disk.restore(mounted);
    await world.clock.advance(6_000);
    expect(next.status()).toMatchObject({ phase: 'stopped', identity: { started: true } });
  });

  test('delays the restart, because etcd would treat an unreadable WAL as missing', async () => {
    const supervisor = await world.start();
    await supervisor.bootstrap();
    world.disk.setUnreadable(true);
    world.processes.running()[0]?.kill('SIGKILL');
    await world.clock.advance(60_000);
    expect(world.processes.started).toHaveLength(1);
    expect(supervisor.status()).toMatchObject({ phase: 'failed', dataProblem: null });
    world.disk.setUnreadable(false);
    await world.clock.advance(6_000);
    expect(world.processes.started).toHaveLength(2);
    expect(supervisor.status()).toMatchObject({ phase: 'running', dataProblem: null });
  });
});
