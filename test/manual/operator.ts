import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { PROGRAM } from '../built-program.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { freePorts, GiveUp, until } from '../wait.ts';
import { type CommandBlock, isAsShown } from './command-blocks.ts';
import { type User, wordsOf } from './new-user.ts';

/** Types the commands of a page into a shell, answers `y` to every question, and compares the output with the page's. */
export interface Operator {
  readonly directory: string;
  /** The pages' example addresses and paths, and what each is on this machine. */
  readonly places: Map<string, string>;
  /** Fails unless the exit code is 0. Returns stdout and stderr. */
  run(commands: string): Promise<string>;
  follow(...blocks: readonly CommandBlock[]): Promise<void>;
  /** Kills the running commands that begin with this text. */
  kill(command: string): Promise<void>;
}

/** An operator on this machine, who starts every process by hand. */
export async function startOperator(): Promise<Operator> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-outage-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  mkdirSync(join(directory, 'bin'));
  symlinkSync(join(dirname(PROGRAM), 'etcd-mesos'), join(directory, 'bin/etcd-mesos'));
  const [port, metricsPort] = await freePorts(2);
  const env = {
    PATH: [join(directory, 'bin'), dirname(process.execPath), process.env['PATH']].join(':'),
    HOME: directory,
    ETCD_MESOS_ARTIFACT: 'checkout',
    // No other user can enter the folder, and the checkout may be closed too.
    ETCD_MESOS_USER: userInfo().username,
    ETCD_MESOS_LISTEN: '127.0.0.1',
    ETCD_MESOS_PORT: String(port),
    ETCD_MESOS_STATE_DIR: join(directory, 'etcd-mesos/etcd'),
    ETCD_MESOS_LISTEN_METRICS_URLS: `127.0.0.1:${metricsPort}`,
  };
  const places = new Map([
    ...['10.0.0.5:23400', '10.1.0.5:23400'].map((address) => [address, `127.0.0.1:${port}`] as const),
    ...['/mnt/', '/run/', '/var/lib/'].map((folder) => [folder, `${directory}/`] as const),
  ]);
  return operatorOf({ cwd: directory, env }, places, PHASE_MS_MAX);
}

function applyDiff(file: string, diff: string): void {
  // Two replaced lines need not be neighbours in the file.
  for (const hunk of diff.split(/(?<=^\+.*\n)(?=-)/m)) applyHunk(file, hunk);
}

function applyHunk(file: string, hunk: string): void {
  const without = (lines: RegExp): string => hunk.replaceAll(lines, '').replaceAll(/^./gm, '');
  const before = without(/^\+.*\n/gm);
  const text = readFileSync(file, 'utf8');
  expect(text).toContain(before);
  writeFileSync(
    file,
    text.replace(before, () => without(/^-.*\n/gm)),
  );
}

export function operatorOf(user: User, places: Map<string, string>, blockMsMax: number): Operator {
  const { cwd: directory, env } = user;
  // One pass, because a place may contain an example: the port 23809 begins with 2380.
  const local = (text: string): string => {
    const examples = [...places.keys()].map((example) => example.replaceAll(/\W/g, '\\$&'));
    return text.replaceAll(new RegExp(examples.join('|'), 'g'), (example) => places.get(example) ?? example);
  };
  /** What earlier blocks have exported stays set, as in one terminal. */
  let exported = '';
  const words = (commands: string): string[] => wordsOf(`exec 2>&1\n${local(exported + commands)}`, user);
  const running = new Map<() => Promise<void>, string>();

  const shell = async (commands: string): Promise<{ code: number | null; printed: string }> => {
    const child = spawn('/usr/bin/env', words(commands), { env, timeout: blockMsMax });
    // Most commands end without reading this.
    child.stdin.on('error', () => undefined).end('y\n');
    const [chunks] = await Promise.all([child.stdout.toArray(), once(child, 'close')]);
    return { code: child.exitCode, printed: Buffer.concat(chunks).toString() };
  };
  const run = async (commands: string): Promise<string> => {
    const { code, printed } = await shell(commands);
    expect(code, `${commands}${printed}`).toBe(0);
    return printed;
  };
  const start = (commands: string): (() => string) => {
    const child = spawnInOwnSession(words(`exec ${commands}`), env);
    let printed = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      printed += text;
    });
    const closed = once(child, 'close');
    const kill = async (): Promise<void> => {
      // On another host, the command is a child of the process that has entered it.
      if (child.exitCode === null && child.signalCode === null)
        process.kill(-(child.pid ?? Number.NaN), 'SIGKILL');
      await closed;
    };
    running.set(kill, commands);
    onTestFinished(kill);
    return () => {
      if (child.exitCode !== null) throw new GiveUp(`${commands}exited with ${child.exitCode}:\n${printed}`);
      return printed;
    };
  };
  const followBlock = async ({ mark, commands, file = '', output }: CommandBlock): Promise<void> => {
    const check = (printed: string): true => {
      if (!isAsShown(printed, local(output))) throw new Error(`the page shows\n${output}but got\n${printed}`);
      return true;
    };
    if (mark === 'run') check(await run(commands));
    else if (mark === 'refused') {
      const { code, printed } = await shell(commands);
      expect(code, `${commands}${printed}`).toBe(2);
      check(printed);
    } else if (mark === 'edit') applyDiff(local(file), local(commands));
    else if (mark === 'wait')
      await until(commands, blockMsMax, async () => check((await shell(commands)).printed));
    else if (mark === 'start') {
      const printed = start(commands);
      await until(commands, blockMsMax, () => check(printed()));
    } else expect.unreachable(`this block is ${mark}:\n${commands}`);
    exported += commands.match(/^export .*\n/gm)?.join('') ?? '';
  };

  return {
    directory,
    places,
    run,
    follow: async (...blocks) => {
      for (const block of blocks) await followBlock(block);
    },
    kill: async (command) => {
      for (const [kill, commands] of running) if (commands.startsWith(command)) await kill();
    },
  };
}
