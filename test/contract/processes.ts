import { expect, test } from 'vitest';
import type { Processes, ProcessSpec } from '../../src/base/ports.ts';

/** The implementation under test and sample commands that it can run. The specs do not set `onLine`. */
export interface ProcessesFixture {
  readonly processes: Processes;
  /** Writes `out` to stdout and `err` to stderr, and exits with code 3. */
  readonly speak: ProcessSpec;
  /** Runs until it is terminated by a signal. */
  readonly wait: ProcessSpec;
  /** Ignores SIGTERM. */
  readonly stubborn: ProcessSpec;
  /** Writes 100,000 characters without a newline, and exits with code 0. */
  readonly longLine: ProcessSpec;
  /** Lets time pass until the promise is settled. */
  settle<T>(promise: Promise<T>): Promise<T>;
}

/** Contract tests for {@link Processes} implementations. */
export function processesContract(create: () => ProcessesFixture): void {
  test('report their output lines, and then their exit code', async () => {
    const { processes, speak, settle } = create();
    const lines: string[] = [];
    const spec = { ...speak, onLine: (line: string, stream: string) => lines.push(`${stream}: ${line}`) };
    const process = await settle(processes.start(spec));
    expect(process.pid).toBeGreaterThan(1);
    expect(await settle(process.exit)).toEqual({ code: 3, signal: null });
    expect(lines.toSorted()).toEqual(['stderr: err', 'stdout: out']);
  });

  test('report the signal that terminated them, and ignore later signals', async () => {
    const { processes, wait, settle } = create();
    const process = await settle(processes.start(wait));
    process.signal('SIGTERM');
    expect(await settle(process.exit)).toEqual({ code: null, signal: 'SIGTERM' });
    process.signal('SIGKILL');
    expect(await settle(process.exit)).toEqual({ code: null, signal: 'SIGTERM' });
  });

  test('can be killed with SIGKILL if they ignore SIGTERM', async () => {
    const { processes, stubborn, settle } = create();
    const ready = Promise.withResolvers<void>();
    const process = await settle(processes.start({ ...stubborn, onLine: () => ready.resolve() }));
    await settle(ready.promise);
    process.signal('SIGTERM');
    process.signal('SIGKILL');
    expect(await settle(process.exit)).toEqual({ code: null, signal: 'SIGKILL' });
  });

  test('reject a program that does not exist', async () => {
    const { processes, speak, settle } = create();
    const start = processes.start({ ...speak, command: '/nowhere/to-be-found' });
    await expect(settle(start)).rejects.toMatchObject({ code: 'not-found' });
  });

  test('have their output lines truncated to 64 KiB', async () => {
    const { processes, longLine, settle } = create();
    const lines: string[] = [];
    const process = await settle(processes.start({ ...longLine, onLine: (line) => lines.push(line) }));
    expect(await settle(process.exit)).toEqual({ code: 0, signal: null });
    expect(lines.map((line) => line.length)).toEqual([64 * 1024]);
  });
}
