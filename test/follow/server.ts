import { once } from 'node:events';
import type { TestContext } from 'vitest';
import { spawnInOwnSession } from '../own-session.ts';
import { GiveUp } from '../wait.ts';

/** A takeover alone takes 45 seconds. */
export const WAIT_MS_MAX = 180_000;
const SHOWN_LINES = 25;

export interface Server {
  readonly pid: number | undefined;
  readonly output: () => string;
  readonly signal: (name: NodeJS.Signals) => void;
  /** Resolves with the exit code. */
  readonly stop: (signal: 'SIGTERM' | 'SIGKILL') => Promise<number | null>;
  /** Ends an `until` if the process has exited. */
  readonly assertRunning: () => void;
}

/** Starts a process that ends with the test. */
export function startServer(
  context: TestContext,
  command: readonly string[],
  env: NodeJS.ProcessEnv,
): Server {
  const child = spawnInOwnSession(command, env);
  const closed = once(child, 'close');

  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }

  const server: Server = {
    pid: child.pid,
    output: () => output.split('\n').slice(-SHOWN_LINES).join('\n'),
    signal: (name) => void child.kill(name),
    stop: async (signal) => {
      child.kill(signal);
      await closed;
      return child.exitCode;
    },
    assertRunning: () => {
      const exit = child.exitCode ?? child.signalCode;
      if (exit !== null) throw new GiveUp(`${command[0]} has exited with ${exit}:\n${server.output()}`);
    },
  };
  context.onTestFinished(async () => void (await server.stop('SIGKILL')));
  return server;
}
