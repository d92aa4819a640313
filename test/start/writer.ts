import { expect, type TestContext } from 'vitest';
import { clock, runUntilStopped, until } from '../wait.ts';
import { type Site, WAIT_MS_MAX } from './site.ts';

/** Writes one key after another with the command that `etcdctl` returns at that moment. */
export function startWriter(context: TestContext, { attempt, run }: Site, etcdctl: () => string) {
  const acknowledged: string[] = [];
  const stop = runUntilStopped(async (signal) => {
    for (let count = 0; !signal.aborted; count += 1) {
      const { code } = await attempt(`${etcdctl()} put key-${count} value`);
      if (code === 0) acknowledged.push(`key-${count}`);
      await clock.sleep(500, signal);
    }
  });
  context.onTestFinished(stop);
  const expectAll = async (): Promise<void> => {
    const expected = [...acknowledged];
    const stored = await until('a read', WAIT_MS_MAX, () =>
      run(`${etcdctl()} get key- --prefix --keys-only`),
    );
    expect(expected.filter((key) => !stored.includes(`${key}\n`))).toEqual([]);
  };
  const expectProgress = async (): Promise<void> => {
    const { length } = acknowledged;
    await until('another write', WAIT_MS_MAX, () => acknowledged.length > length);
    await expectAll();
  };
  return { stop, expectAll, expectProgress };
}
