import { afterEach, beforeEach, expect, test } from 'vitest';
import type {
  ContainerEvent,
  ContainerRuntime,
  ContainerSpec,
} from '../../src/local/containers/container-runtime.ts';

/** A runtime, the events that it reported, and tasks that it can run. */
export interface ContainersFixture {
  readonly runtime: ContainerRuntime;
  /** The events of one container in order, each with its monotonic time. */
  events(containerId: string): readonly { readonly event: ContainerEvent; readonly atMs: number }[];
  nowMs(): number;
  /** Waits until the condition is true. Rejects on timeout. */
  until(what: string, condition: () => boolean): Promise<void>;
  /** A task that exits with this code. */
  endsWith(containerId: string, code: number): ContainerSpec;
  /** A task that runs until it is terminated by a signal. */
  waits(containerId: string): ContainerSpec;
  /** Starts a task that ignores SIGTERM. Resolves once its signal handler is installed. */
  launchStubborn(containerId: string): Promise<void>;
  /** Listens on a port of the host until `stop` is called. */
  listen(): Promise<{ readonly port: number; stop(): Promise<void> }>;
  close(): Promise<void>;
}

/** Contract tests for {@link ContainerRuntime} implementations. */
export function containerRuntimeContract(create: () => Promise<ContainersFixture>): void {
  let fixture: ContainersFixture;
  beforeEach(async () => {
    fixture = await create();
  });
  afterEach(async () => await fixture.close());

  const reported = (containerId: string): readonly ContainerEvent[] =>
    fixture.events(containerId).map(({ event }) => event);
  const kinds = (containerId: string): readonly string[] => reported(containerId).map(({ kind }) => kind);
  const awaitEvent = async (containerId: string, kind: ContainerEvent['kind']): Promise<void> =>
    await fixture.until(`${kind} of ${containerId}`, () => kinds(containerId).includes(kind));
  /** Lets time pass, for example so that events in transit can arrive. */
  const passMs = async (durationMs: number): Promise<void> => {
    const startMs = fixture.nowMs();
    await fixture.until('time passes', () => fixture.nowMs() - startMs >= durationMs);
  };

  test('reports the start and the end of a task, and nothing after that', async () => {
    fixture.runtime.launch(fixture.endsWith('c1', 7));
    await awaitEvent('c1', 'exited');
    fixture.runtime.kill('c1', 0);
    fixture.runtime.destroy('c1');
    await passMs(200);
    const [starting, running, ...rest] = reported('c1');
    expect(starting).toEqual({ kind: 'starting', executorPid: expect.any(Number) });
    expect(running).toEqual({ ...starting, kind: 'running' });
    expect(rest).toEqual([{ kind: 'exited', code: 7, signal: null, killed: false }]);
  });

  test('reports the events of each container separately', async () => {
    fixture.runtime.launch(fixture.endsWith('c1', 1));
    fixture.runtime.launch(fixture.waits('c2'));
    fixture.runtime.launch(fixture.endsWith('c3', 3));
    await awaitEvent('c1', 'exited');
    await awaitEvent('c3', 'exited');
    await awaitEvent('c2', 'running');
    expect(reported('c1').at(-1)).toMatchObject({ code: 1 });
    expect(reported('c3').at(-1)).toMatchObject({ code: 3 });
    expect(kinds('c2')).toEqual(['starting', 'running']);
  });

  test('never reports an event synchronously', async () => {
    const { runtime } = fixture;
    const duringCall = (call: () => void): number => {
      const before = fixture.events('c1').length;
      call();
      return fixture.events('c1').length - before;
    };
    expect(duringCall(() => runtime.launch(fixture.waits('c1')))).toBe(0);
    await awaitEvent('c1', 'running');
    expect(duringCall(() => runtime.kill('c1', 5_000))).toBe(0);
    expect(duringCall(() => runtime.destroy('c1'))).toBe(0);
  });

  test('reports a kill once, followed by an exit event with the signal', async () => {
    fixture.runtime.launch(fixture.waits('c1'));
    await awaitEvent('c1', 'running');
    fixture.runtime.kill('c1', 5_000);
    fixture.runtime.kill('c1', 5_000);
    await awaitEvent('c1', 'exited');
    expect(reported('c1').slice(2)).toEqual([
      { kind: 'killing', becauseUnhealthy: false },
      { kind: 'exited', code: null, signal: 'SIGTERM', killed: true },
    ]);
  });

  test('kills a task that ignores SIGTERM after its grace period', async () => {
    await fixture.launchStubborn('c1');
    const killedAtMs = fixture.nowMs();
    fixture.runtime.kill('c1', 300);
    await awaitEvent('c1', 'exited');
    expect(reported('c1').at(-1)).toEqual({ kind: 'exited', code: null, signal: 'SIGKILL', killed: true });
    // Node.js timers may fire up to one millisecond early.
    expect((fixture.events('c1').at(-1)?.atMs ?? 0) - killedAtMs).toBeGreaterThanOrEqual(299);
  });

  test('lets a second kill shorten the grace period but never extend it', async () => {
    await fixture.launchStubborn('c1');
    const killedAtMs = fixture.nowMs();
    fixture.runtime.kill('c1', 600_000);
    fixture.runtime.kill('c1', 100);
    fixture.runtime.kill('c1', 600_000);
    await awaitEvent('c1', 'exited');
    expect((fixture.events('c1').at(-1)?.atMs ?? 0) - killedAtMs).toBeLessThan(60_000);
    expect(kinds('c1')).toEqual(['starting', 'running', 'killing', 'exited']);
  });

  test('cancels the launch if a container is killed before it has an executor', async () => {
    fixture.runtime.launch(fixture.waits('c1'));
    fixture.runtime.kill('c1', 5_000);
    await awaitEvent('c1', 'exited');
    await passMs(500);
    expect(reported('c1')).toEqual([{ kind: 'exited', code: null, signal: 'SIGTERM', killed: true }]);
  });

  test('reports executor-terminated instead of exited for a destroyed container', async () => {
    await fixture.launchStubborn('c1');
    await awaitEvent('c1', 'running');
    fixture.runtime.destroy('c1');
    await awaitEvent('c1', 'executor-terminated');
    await passMs(200);
    expect(kinds('c1')).toEqual(['starting', 'running', 'executor-terminated']);
  });

  test('never starts a container that was destroyed before it had an executor', async () => {
    fixture.runtime.launch(fixture.waits('c1'));
    fixture.runtime.destroy('c1');
    await awaitEvent('c1', 'executor-terminated');
    await passMs(500);
    expect(kinds('c1')).toEqual(['executor-terminated']);
  });

  test('ignores calls for an unknown container', async () => {
    fixture.runtime.kill('nobody', 0);
    fixture.runtime.destroy('nobody');
    await passMs(50);
    expect(reported('nobody')).toEqual([]);
  });

  test('reports the first success and every failure of a health check, and kills the task after the maximum number of failures', async () => {
    const server = await fixture.listen();
    const healthCheck = {
      type: 'TCP' as const,
      tcp: { port: server.port },
      delay_seconds: 0,
      interval_seconds: 0.03,
      timeout_seconds: 1,
      grace_period_seconds: 0,
      consecutive_failures: 3,
    };
    fixture.runtime.launch({ ...fixture.waits('c1'), healthCheck });
    await awaitEvent('c1', 'health');
    await passMs(150);
    expect(kinds('c1')).toEqual(['starting', 'running', 'health']);
    await server.stop();
    await awaitEvent('c1', 'exited');
    expect(reported('c1').slice(2)).toEqual([
      { kind: 'health', healthy: true },
      { kind: 'health', healthy: false },
      { kind: 'health', healthy: false },
      { kind: 'health', healthy: false },
      { kind: 'killing', becauseUnhealthy: true },
      { kind: 'exited', code: null, signal: 'SIGTERM', killed: true },
    ]);
  });
}
