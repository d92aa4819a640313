import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Cleanup } from '../cleanups.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { GiveUp, until } from '../wait.ts';

/*
 * A program of programs/ runs any number of clients of one library. It reads lines `KEY VERB ARGUMENT`, and prints lines
 * `KEY NEWS DETAIL`. A key begins with the name of its client, up to a slash.
 *
 *   NAME connect URL   `ok`, with the ID of the member. For https, the certificate is in the working directory.
 *   KEY put            `ok`
 *   KEY watch          `ok` once it is established, and `changed` for each event
 *   KEY lease SECONDS  `ok` once the key has a lease, which is then kept alive
 *   KEY lock SECONDS   `ok` once the lock is held
 *
 * `failed` follows if the library gives up, and `warned` if it reports an error that may pass. No program watches or
 * locks again by itself.
 */

type Verb = 'connect' | 'put' | 'watch' | 'lease' | 'lock';
type News = 'ok' | 'changed' | 'warned' | 'failed';

export interface Program {
  send(key: string, verb: Verb, argument?: string | number): void;
  /** Sends the line, and returns the detail of its `ok`. */
  ask(key: string, verb: Verb, argument?: string | number): Promise<string>;
  /** Returns the detail of the latest such line since the key was sent. */
  said(key: string, news: News): string | undefined;
}

const STDERR_LENGTH_MAX = 2_000;

export function startProgram(cleanup: Cleanup, command: readonly string[], cwd: string): Program {
  // As on a host of their own, the clients get a session's share of the processors.
  const child = spawn('setpriv', ['--pdeathsig=KILL', ...command], {
    cwd,
    detached: true,
    env: { PATH: process.env['PATH'] },
  });
  const closed = once(child, 'close');
  cleanup.onTestFinished(async () => {
    child.kill('SIGKILL');
    await closed;
  });
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => {
    stderr = (stderr + chunk.toString()).slice(-STDERR_LENGTH_MAX);
  });
  // `said` reports the exit.
  child.stdin.on('error', () => undefined);
  const heard = new Map<string, Map<string, string>>();
  createInterface({ input: child.stdout }).on('line', (line) => {
    const [key = '', news = '', ...detail] = line.split(' ');
    heard.get(key)?.set(news, detail.join(' '));
  });
  const said: Program['said'] = (key, news) => {
    if ((child.exitCode ?? child.signalCode) !== null)
      throw new GiveUp(`${command.join(' ')} has exited: ${stderr}`);
    return heard.get(key)?.get(news);
  };
  const send: Program['send'] = (key, verb, argument = '') => {
    heard.set(key, new Map());
    child.stdin.write(`${key} ${verb} ${argument}\n`);
  };
  const ask: Program['ask'] = (key, verb, argument) => {
    send(key, verb, argument);
    return until(`${key} ${verb}`, PHASE_MS_MAX, () => {
      const failure = said(key, 'failed');
      if (failure !== undefined) throw new GiveUp(`${key} ${verb}: ${failure}`);
      return said(key, 'ok');
    });
  };
  return { send, ask, said };
}
