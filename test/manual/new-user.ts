import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { findProgram } from '../needs.ts';
import { installBuild } from '../start/site.ts';
import { GiveUp, until } from '../wait.ts';

/*
 * A new user: in a fresh clone, with only the Node.js and npm that the user has, and none of
 * this checkout's. scripts/test-installed also runs `apt-get`, on a minimal Debian.
 */

const ROOT = resolve(import.meta.dirname, '../..');
const STARTS_MS_MAX = 600_000;
/** Debian 12's pair, the oldest Node.js that the scripts use as it is, and a current one. */
export const TOOLCHAINS = [
  { node: '18.20.4', npm: '9.2.0' },
  { node: '22.22.0', npm: '10.9.4' },
  { node: '24.21.0', npm: '11.6.2' },
];
/** The settings with which this machine reaches its package registry. */
const INHERITED = /^(HOME|NODE_EXTRA_CA_CERTS|(https?|no)_proxy|npm_config_(registry|userconfig|cafile))$/i;

export interface User {
  readonly cwd: string;
  /** The words before a command, if the user is on another host. */
  readonly enter?: () => readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export const wordsOf = (commands: string, { cwd, enter }: User): string[] => [
  ...(enter?.() ?? []),
  '/usr/bin/env',
  '-C',
  cwd,
  '/bin/sh',
  '-ec',
  commands,
];

export async function shell(commands: string, user: User): Promise<string> {
  const { stdout } = await promisify(execFile)('/usr/bin/env', wordsOf(commands, user), {
    ...user,
    maxBuffer: 2 ** 26,
  });
  return stdout;
}

/** Creates a fresh clone, a private npm prefix, and a PATH that begins with the user's Node.js. */
export async function newUser(directory: string, toolchain: (typeof TOOLCHAINS)[number]): Promise<User> {
  const [tools, prefix, cwd] = [
    join(directory, 'tools'),
    join(directory, 'prefix'),
    join(directory, 'my clone'),
  ];
  mkdirSync(join(tools, 'bin'), { recursive: true });
  writeFileSync(
    join(tools, 'package.json'),
    JSON.stringify({ allowScripts: { node: true }, dependencies: toolchain }),
  );
  const inherited = Object.entries(process.env).filter(([name]) => INHERITED.test(name));
  const env = Object.fromEntries(inherited.map(([name, value = '']) => [name, value]));
  await shell('npm install --no-audit', { cwd: tools, env: { ...env, PATH: process.env['PATH'] ?? '' } });
  // The real one would change the machine.
  symlinkSync('/bin/true', join(tools, 'bin/apt-get'));
  for (const name of ['etcd', 'etcdctl']) symlinkSync(findProgram(name) ?? '', join(tools, 'bin', name));
  await promisify(execFile)('git', ['clone', '--quiet', ROOT, cwd]);
  const folders = [`${prefix}/bin`, `${tools}/bin`, `${tools}/node_modules/.bin`, '/usr/bin', '/bin'];
  return {
    cwd,
    env: {
      ...env,
      PATH: folders.join(':'),
      npm_config_prefix: prefix,
      // Servers often set this. It makes npm leave out development dependencies.
      NODE_ENV: 'production',
      ETCD_MESOS_LISTEN: '127.0.0.1',
    },
  };
}

/**
 * Has a copy of a build where the services can read it, which saves the minutes of an install.
 * @param entry the entry script of a release; default: this checkout's
 */
export function userWithBuild(directory: string, entry?: string): User {
  installBuild(directory, entry);
  const PATH = `${directory}/dist:${directory}/prefix/bin:${process.env['PATH']}`;
  return { cwd: directory, env: { PATH, HOME: directory } };
}

/** Starts a command that keeps running, and waits until `proof` succeeds. Returns a function that presses Ctrl-C. */
export async function start(commands: string, proof: string, user: User): Promise<() => Promise<void>> {
  const child = spawn('/usr/bin/env', wordsOf(`exec ${commands}`, user), { ...user, detached: true });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (bytes: Buffer) => {
      output += bytes.toString();
    });
  const closed = once(child, 'close');
  const stop = async (): Promise<void> => {
    if (child.exitCode === null && child.signalCode === null)
      process.kill(-(child.pid ?? Number.NaN), 'SIGINT');
    await closed;
  };
  onTestFinished(stop);
  await until(`${commands.trim()} to work`, STARTS_MS_MAX, async () => {
    if (child.exitCode !== null)
      throw new GiveUp(`${commands.trim()} exited with ${child.exitCode}: ${output}`);
    return await shell(proof, user);
  });
  return stop;
}
