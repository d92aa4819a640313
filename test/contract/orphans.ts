import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Orphans } from '../../src/member/orphans.ts';

/** A process left running on the host by an earlier task. */
export interface LeftBehind {
  /** The PID as it appears in the sweep result. */
  readonly pid: number;
  isAlive(): boolean;
}

export interface OrphansFixture {
  /** The implementation under test, set up for a newly started supervisor on the `own` seat. */
  readonly orphans: Orphans;
  /** Starts an orphaned supervisor on the seat under test, or on another seat on the same host. */
  leaveSupervisor(seat: 'own' | 'another'): Promise<LeftBehind>;
  /** Starts an etcd process with no supervisor. If `port` is set, etcd listens on a port of the seat under test. */
  leaveEtcd(seat: 'own' | 'another', port?: 'own'): Promise<LeftBehind>;
  /** A port that belongs to the seat under test. */
  readonly port: number;
  settle<T>(promise: Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** Contract tests for {@link Orphans} implementations. */
export function orphansContract(create: () => Promise<OrphansFixture>): void {
  let fixture: OrphansFixture;
  beforeEach(async () => {
    fixture = await create();
  });
  afterEach(async () => await fixture.close());
  const sweep = async () => await fixture.settle(fixture.orphans.sweep(new AbortController().signal));

  test('does nothing if there are no orphans', async () => {
    expect(await sweep()).toEqual({ killed: [], foreign: [] });
  });

  test('kills the supervisor of an earlier task, and then its etcd', async () => {
    const etcd = await fixture.leaveEtcd('own');
    const supervisor = await fixture.leaveSupervisor('own');
    const { killed, foreign } = await sweep();
    expect([supervisor.isAlive(), etcd.isAlive()]).toEqual([false, false]);
    expect(killed.map(({ pid }) => pid)).toEqual([supervisor.pid, etcd.pid]);
    for (const { command } of killed) expect(command).not.toBe('');
    expect(foreign).toEqual([]);
    expect(await sweep()).toEqual({ killed: [], foreign: [] });
  });

  test('does not touch the processes of another seat on the same host', async () => {
    const left = [await fixture.leaveSupervisor('another'), await fixture.leaveEtcd('another')];
    expect(await sweep()).toEqual({ killed: [], foreign: [] });
    expect(left.map((process) => process.isAlive())).toEqual([true, true]);
  });

  test('reports but does not kill another seat’s process that is using this seat’s port', async () => {
    const etcd = await fixture.leaveEtcd('another', 'own');
    const { killed, foreign } = await sweep();
    expect(killed).toEqual([]);
    expect(foreign).toEqual([
      { port: fixture.port, process: { pid: etcd.pid, command: expect.stringMatching(/./) } },
    ]);
    expect(etcd.isAlive()).toBe(true);
  });
}
