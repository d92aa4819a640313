import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import type { DirectStatus } from '../../src/runtime/direct/direct-status.ts';
import { type LocalTrial, startLocalTrial } from '../../src/runtime/trial/local-up.ts';
import { never } from '../backup/sample-log.ts';
import { PROGRAM } from '../built-program.ts';
import { codeBlocks } from '../cli/install-page.ts';
import { runCli } from '../cli/run-cli.ts';
import { lacks } from '../needs.ts';
import { freePorts, until } from '../wait.ts';

const LIMIT_MS = 180_000;
let directory = '';
let archive = '';

async function shell(script: string): Promise<string> {
  const env = { PATH: `${directory}:${process.env['PATH']}` };
  return (await promisify(execFile)('sh', ['-euc', script], { cwd: directory, env, timeout: LIMIT_MS }))
    .stdout;
}

describe.skipIf(lacks('etcd', 'etcdctl'))('without a scheduler', () => {
  let trial: LocalTrial;
  let closing: Promise<void> | null = null;
  const loseMesos = (): Promise<void> => (closing ??= trial.close());

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bare-'));
    archive = join(directory, 'archive');
    const launcher = `#!/bin/sh\nexec ${quote(process.execPath)} ${quote(PROGRAM)} "$@"\n`;
    await writeFile(join(directory, 'etcd-mesos'), launcher, { mode: 0o755 });
    trial = await startLocalTrial(
      {
        directory: join(directory, 'trial'),
        keep: true,
        size: 1,
        agents: 1,
        port: 0,
        schedulerArgs: ['--archive', archive],
      },
      never,
    );
    await until('the first full backup', LIMIT_MS, async () => (await trial.api.view()).archive?.lastFull);
    await shell(`etcdctl --endpoints ${(await trial.api.view()).endpoints.client[0]} put greeting hello`);
    await until(
      'the write is archived',
      LIMIT_MS,
      async () => (await trial.api.view()).archive?.archivedRevision === '2',
    );
  });
  afterAll(async () => {
    await loseMesos();
    await rm(directory, { recursive: true });
  });

  test('status --direct finds the members through the master, the record or an address', async () => {
    const [member] = (await trial.api.view()).members;
    const noState = join(directory, 'no-state');
    for (const options of [
      ['--state-dir', noState, '--master', trial.cluster.masterUrl],
      ['--state-dir', join(trial.directory, 'state')],
      ['--state-dir', noState, '--member', `${member?.host}:${member?.ports?.supervisor}`],
    ]) {
      const { code, stdout } = await runCli(['status', '--direct', ...options, '--json']);
      const { members } = JSON.parse(stdout) as DirectStatus;
      expect({ code, members }).toMatchObject({
        code: 0,
        members: [{ seat: member?.seat, hasQuorum: true }],
      });
    }
    expect(existsSync(noState)).toBe(false);
  });

  test('status --direct reads the record and the archive when everything else is down', async () => {
    await loseMesos();
    const sources = ['--master', trial.cluster.masterUrl, '--state-dir', join(trial.directory, 'state')];
    const { code, stdout } = await runCli(['status', '--direct', ...sources, '--archive', archive]);
    expect(stdout.replace(/\s+/g, ' ')).toMatch(
      /unknown state.*mesos cannot be read.*up to revision 2 .*etcd-0.*no response/,
    );
    expect(code).toBe(1);
  });

  test('the commands in docs/bare-hosts.md start a cluster with the archived data', async () => {
    await loseMesos();
    const [client, peer] = await freePorts(2);
    const blocks = (heading: string, host = 0): readonly string[] =>
      codeBlocks(heading, 'sh', 'bare-hosts.md').map((block) =>
        block
          .replace('NAME=m0\nADDRESS=10.0.0.1', `NAME=m${host}\nADDRESS=10.0.0.${host + 1}`)
          .replaceAll('10.0.0.', '127.0.0.')
          .replace(/:(2379|2380)\b/g, (port) => `:${port === ':2379' ? client : peer}`)
          .replaceAll('/mnt/archive', 'archive')
          .replaceAll('/var/lib/etcd', `data-${host}`),
      );
    const listed = await shell(blocks('Choose a revision').join(''));
    const [, revision = ''] = /can be restored: .* to (\d+) \S+\n$/.exec(listed) ?? [];
    for (const host of [0, 1, 2]) {
      const [example = '', restore, start] = blocks('Restore and start each member', host);
      const variables = example.replace('81234', revision);
      await shell(`${variables}${restore}`);
      const etcd = spawn('sh', ['-euc', `${variables}exec ${start}`], { cwd: directory, stdio: 'ignore' });
      const exited = once(etcd, 'exit');
      onTestFinished(async () => {
        etcd.kill('SIGKILL');
        await exited;
      });
    }
    await until('all members are healthy', LIMIT_MS, () => shell(blocks('Check the cluster').join('')));
    const found: unknown = JSON.parse(
      await shell(`etcdctl --endpoints 127.0.0.3:${client} get greeting -w json`),
    );
    expect(found).toMatchObject({ header: { revision: 1_000_000_002 }, kvs: [{ value: btoa('hello') }] });
    await shell(blocks('Return to Mesos').join(''));
    expect(existsSync(join(directory, 'etcd.db'))).toBe(true);
  });
});
