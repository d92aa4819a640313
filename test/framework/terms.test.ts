import { describe, expect, test } from 'vitest';
import { StateStoreError } from '../../src/base/ports.ts';
import { SchedulerError } from '../../src/framework/scheduler-error.ts';
import { actInTerms } from '../../src/framework/terms.ts';
import { MesosError } from '../../src/mesos/errors.ts';
import { silentLogger } from '../silent-logger.ts';
import { createMemoryElection } from '../sim/memory-election.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';

/** Fake schedulers that run until their signal aborts or a test stops them. */
function world() {
  const clock = createVirtualClock({ settleTurns: 3 });
  const election = createMemoryElection();
  /** The currently active schedulers. There must never be more than one. */
  const acting = new Set<string>();
  const terms: string[] = [];

  const start = (
    name: string,
    options: { overtaken?: boolean; lingerMs?: number; uninstalls?: boolean; registered?: boolean } = {},
  ) => {
    const stop = new AbortController();
    let fail: (error: unknown) => void = () => undefined;
    const run: { ended: boolean; error: unknown } = { ended: false, error: null };
    const done = actInTerms(
      {
        leadership: election.candidate(name),
        clock,
        log: silentLogger,
        act: async ({ over: signal }) => {
          terms.push(name);
          acting.add(name);
          await new Promise<void>((resolve, reject) => {
            fail = reject;
            if (signal.aborted) resolve();
            signal.addEventListener('abort', () => resolve(), { once: true });
          }).finally(async () => {
            if (options.lingerMs !== undefined) await clock.sleep(options.lingerMs);
            acting.delete(name);
          });
          return options.uninstalls === true ? 'uninstalled' : 'stopped';
        },
        standBy: () => Promise.resolve(),
        isRegistered: () => options.registered ?? false,
        isOvertaken: () => Promise.resolve(options.overtaken ?? false),
        onTerm: () => undefined,
      },
      stop.signal,
    );
    void done.then(
      () => {
        run.ended = true;
      },
      (error: unknown) => {
        run.ended = true;
        run.error = error;
      },
    );
    return { run, stop: () => stop.abort(), fail: (error: unknown) => fail(error) };
  };
  return { clock, election, acting, terms, start };
}

const conflict = new SchedulerError('record-conflict', 'somebody else wrote');
const rival = new SchedulerError('already-running', 'somebody is connected');
const failedOver = new MesosError('failed-over', 'somebody subscribed');

describe('several schedulers', () => {
  test('stand by until it is their turn, and act one at a time', async () => {
    const { clock, election, acting, terms, start } = world();
    start('a');
    start('b');
    start('c');
    await clock.settle();
    expect(terms).toEqual(['a']);
    election.endSession();
    await clock.settle();
    expect([...acting]).toEqual(['b']);
    election.endSession();
    await clock.settle();
    expect([...acting]).toEqual(['c']);
    election.endSession();
    await clock.settle();
    expect(terms).toEqual(['a', 'b', 'c', 'a']);
  });

  test('a scheduler that is shutting down resigns as soon as its work has stopped', async () => {
    const { clock, election, acting, start } = world();
    const a = start('a', { lingerMs: 500 });
    start('b');
    await clock.settle();
    a.stop();
    await clock.settle();
    expect([...acting], 'its work is still ending').toEqual(['a']);
    expect(election.leader).toBe('a');
    await clock.advance(500);
    expect(election.leader).toBe('b');
    expect([...acting]).toEqual(['b']);
    expect(a.run).toEqual({ ended: true, error: null });
  });

  test('a scheduler whose session expires becomes a standby only after its work has stopped', async () => {
    const { clock, election, terms, start } = world();
    start('a', { lingerMs: 10_000 });
    await clock.settle();
    election.endSession();
    await clock.advance(9_000);
    expect(terms, 'the only scheduler has not rejoined the election').toEqual(['a']);
    await clock.advance(1_000);
    expect(terms).toEqual(['a', 'a']);
  });

  test('a scheduler that has uninstalled the service resigns permanently', async () => {
    const { clock, election, terms, start } = world();
    const a = start('a', { uninstalls: true });
    start('b');
    await clock.settle();
    election.endSession();
    await clock.settle();
    expect(a.run).toEqual({ ended: true, error: null });
    election.endSession();
    await clock.settle();
    expect(terms).toEqual(['a', 'b', 'b']);
  });

  test('a standby shuts down immediately', async () => {
    const { clock, start } = world();
    start('a');
    const b = start('b');
    await clock.settle();
    b.stop();
    await clock.settle();
    expect(b.run).toEqual({ ended: true, error: null });
  });
});

describe('an active scheduler that fails', () => {
  test('resigns and rejoins the election after a record conflict', async () => {
    const { clock, election, terms, start } = world();
    const a = start('a');
    start('b');
    await clock.settle();
    a.fail(conflict);
    await clock.advance(1_000);
    expect(election.leader).toBe('b');
    election.endSession();
    await clock.settle();
    expect(terms).toEqual(['a', 'b', 'a']);
    expect(a.run.ended).toBe(false);
  });

  test('backs off after repeated failures', async () => {
    const { clock, terms, start } = world();
    const a = start('a');
    for (const pauseMs of [1_000, 2_000, 4_000]) {
      await clock.settle();
      const before = terms.length;
      a.fail(new StateStoreError('unavailable', 'the store is away'));
      await clock.advance(pauseMs - 1);
      expect(terms.length).toBe(before);
      await clock.advance(1);
      expect(terms.length).toBe(before + 1);
    }
  });

  test('becomes a standby if a scheduler in the same election took over the framework', async () => {
    const { clock, terms, start } = world();
    const a = start('a', { overtaken: true });
    await clock.settle();
    a.fail(failedOver);
    await clock.settle();
    expect(a.run.ended).toBe(false);
    expect(terms).toEqual(['a', 'a']);
  });

  test('exits with an error if an unrelated scheduler took over the framework', async () => {
    const { clock, election, start } = world();
    const a = start('a');
    await clock.settle();
    a.fail(failedOver);
    await clock.settle();
    expect(a.run).toEqual({ ended: true, error: failedOver });
    expect(election.leader, 'the scheduler has resigned').toBeNull();
  });

  test('exits on an unreachable master only if the framework has never registered', async () => {
    const { clock, terms, start } = world();
    const noMaster = new SchedulerError('no-master', 'nobody answers');
    const known = start('a', { registered: true });
    await clock.settle();
    known.fail(noMaster);
    await clock.advance(1_000);
    expect(terms).toEqual(['a', 'a']);
    known.stop();
    await clock.settle();
    const unknown = start('b');
    await clock.settle();
    unknown.fail(noMaster);
    await clock.settle();
    expect(unknown.run).toEqual({ ended: true, error: noMaster });
  });

  test('waits one minute for another connected scheduler to disconnect', async () => {
    const { clock, terms, start } = world();
    const a = start('a');
    await clock.settle();
    for (let second = 0; second < 55; second += 1) {
      a.fail(rival);
      await clock.advance(1_000);
      expect(a.run.ended).toBe(false);
    }
    expect(terms.length).toBeGreaterThan(2);
    for (let second = 0; second < 45; second += 1) {
      a.fail(rival);
      await clock.advance(1_000);
    }
    expect(a.run).toEqual({ ended: true, error: rival });
  });

  test('exits if the error is permanent', async () => {
    const { clock, start } = world();
    const a = start('a');
    await clock.settle();
    const wrong = new SchedulerError('wrong-record', 'it is another framework’s');
    a.fail(wrong);
    await clock.settle();
    expect(a.run).toEqual({ ended: true, error: wrong });
  });

  test('becomes a standby if its session has expired, regardless of the error', async () => {
    const { clock, election, terms, start } = world();
    const a = start('a');
    await clock.settle();
    election.endSession();
    a.fail(failedOver);
    await clock.settle();
    expect(a.run.ended).toBe(false);
    expect(terms).toEqual(['a', 'a']);
  });
});
