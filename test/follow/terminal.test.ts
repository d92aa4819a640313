import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, type TestContext, test } from 'vitest';
import { lineOf } from '../../src/base/shell-quote.ts';
import { PROGRAM } from '../built-program.ts';
import { findProgram, skipWithout } from '../needs.ts';
import { withPlainArchive } from '../open-choices.ts';
import { freePorts, GiveUp, until } from '../wait.ts';
import { type Flags, toArguments } from './kubeadm.ts';
import { startServer, WAIT_MS_MAX } from './server.ts';
import { startTrial, type Trial } from './trial.ts';

const CTRL_C = '\x03';
const FOLLOW = [process.execPath, PROGRAM, 'backup', 'follow'];
/** The launcher looks for Node.js and for the tools of a shell. */
const environmentOf = (trial: Trial): NodeJS.ProcessEnv => ({ ...trial.env, PATH: process.env['PATH'] });

/** Runs `backup follow` on a pseudo-terminal, in the trial's directory. */
function followOnTerminal(context: TestContext, trial: Trial, flags: Flags) {
  skipWithout(context, 'script');
  const line = `exec ${lineOf([...FOLLOW, ...withPlainArchive(toArguments(flags))])}`;
  const terminal = spawn(findProgram('script') ?? 'script', ['-qec', line, '/dev/null'], {
    cwd: trial.setUp.directory,
    env: environmentOf(trial),
  });
  const closed = once(terminal, 'close');

  let printed = '';
  terminal.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text.replaceAll('\r', '');
  });
  context.onTestFailed(() => console.log(printed));
  context.onTestFinished(async () => {
    terminal.kill('SIGKILL');
    await closed;
  });

  return {
    /** Resolves with all that has been printed. */
    awaitText: (wanted: RegExp): Promise<string> =>
      until(String(wanted), WAIT_MS_MAX, () => {
        if (terminal.exitCode !== null) throw new GiveUp(`it has exited:\n${printed}`);
        return wanted.test(printed) && printed;
      }),
    interrupt: async (): Promise<string> => {
      terminal.stdin.write(CTRL_C);
      await closed;
      expect(terminal.exitCode).toBe(0);
      return printed;
    },
  };
}

/** Pastes the advised command into a shell in another directory. Rejects unless it exits with 0. */
async function paste(trial: Trial, printed: string, command: string): Promise<string> {
  const line = printed.split('\n').find((one) => one.startsWith('  ') && one.includes(command));
  const options = { cwd: '/', env: environmentOf(trial), timeout: WAIT_MS_MAX };

  const { stdout } = await promisify(execFile)('/bin/sh', ['-c', line ?? 'false'], options);
  return stdout;
}

async function createFlags(trial: Trial, stateDir: string): Promise<Flags> {
  const [port] = await freePorts(1);
  return { endpoints: trial.member.url, ...trial.setUp.client, 'state-dir': stateDir, port: String(port) };
}

const ADVICE = /backup list .*\n/;

test.concurrent('a first run ends in commands that show no doubt, and a second one continues', async (context) => {
  const trial = await startTrial(context);
  const flags = { ...(await createFlags(trial, 'state')), archive: "the admin's backups" };
  const first = followOnTerminal(context, trial, flags);

  const printed = await first.awaitText(ADVICE);
  expect(printed).toContain(`Found etcd ${trial.setUp.binary.version.text} with a database of`);
  expect(printed).toContain(`${trial.path(flags.archive)}, NOT encrypted`);
  expect(printed).toMatch(/full backup is stored.*A test restore has passed.*etcd is protected/s);
  expect(printed).not.toMatch(/Problem|epoch|generation|sequence|[{}]/);

  const status = await paste(trial, printed, 'backup status');
  expect(status).toMatch(/last test restore .* verified against checksums/);
  expect(status).not.toContain('unproven');
  expect(await paste(trial, printed, 'backup list')).toContain('can be restored');

  const { member } = trial;
  await member.stop();
  await first.awaitText(/Problem: no endpoint of etcd serves/);
  await member.start();
  await first.awaitText(/Working again/);
  expect(await first.interrupt()).toContain(`${flags.archive} is ${await trial.revision()}.`);

  const second = followOnTerminal(context, trial, flags);
  await second.awaitText(ADVICE);
  const continued = await second.interrupt();
  expect(continued).toMatch(/Continuing the backups.*The last test restore passed.*etcd is protected/s);
  expect(continued).not.toContain('A test restore');
});

test.concurrent('with a directory the commands name it, unless a flag overrides it, as for a standby', async (context) => {
  const trial = await startTrial(context);
  const options = {
    ...(await createFlags(trial, trial.path('state'))),
    archive: trial.archive,
    'archive-key-file': 'archive.key',
  };
  mkdirSync(trial.path('my config'));
  writeFileSync(trial.path('my config/archive.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  writeFileSync(trial.path('my config/follower.json'), JSON.stringify(options));

  const writer = followOnTerminal(context, trial, { config: 'my config' });
  const printed = await writer.awaitText(ADVICE);
  expect(printed).toContain(`${trial.archive}, encrypted.`);
  expect(printed).toContain(`backup list --config '${trial.path('my config')}'\n`);
  expect(await paste(trial, printed, 'backup status')).toContain('follower writer, healthy');
  expect(await paste(trial, printed, 'backup list')).toContain('can be restored');

  const standby = followOnTerminal(context, trial, {
    config: 'my config',
    ...(await createFlags(trial, 'other')),
  });
  const standing = await standby.awaitText(ADVICE);
  expect(standing).toContain('This is a standby');
  expect(await paste(trial, standing, 'backup status')).toContain('follower standby, healthy');
  expect(await paste(trial, standing, 'backup list')).toContain('can be restored');
  expect(await standby.interrupt()).not.toContain('protected');
  await writer.interrupt();
});

test.concurrent('without a terminal, every line is JSON', async (context) => {
  const trial = await startTrial(context);
  const flags = { ...(await createFlags(trial, trial.path('state'))), archive: trial.archive };
  const follower = startServer(context, [...FOLLOW, ...withPlainArchive(toArguments(flags))], trial.env);

  await until('the first test restore', WAIT_MS_MAX, () => {
    follower.assertRunning();
    return follower.output().includes('verification finished');
  });
  expect(await follower.stop('SIGTERM')).toBe(0);

  const lines = follower.output().trimEnd().split('\n');
  const entries = lines.map((line): unknown => JSON.parse(line));
  expect(entries).toContainEqual(
    expect.objectContaining({ event: 'archive verification finished', problems: [] }),
  );
  expect(entries.at(-1)).toEqual({ level: 'info', time: expect.any(String), event: 'follower stopped' });
});
