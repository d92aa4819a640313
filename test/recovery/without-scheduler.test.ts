import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { DirectStatus } from '../../src/runtime/direct/direct-status.ts';
import { type LocalTrial, startLocalTrial } from '../../src/runtime/trial/local-up.ts';
import { never } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { lacks } from '../needs.ts';
import { withOpenChoices } from '../open-choices.ts';
import { until } from '../wait.ts';

const LIMIT_MS = 180_000;
let directory = '';
let archive = '';

describe.skipIf(lacks('etcd', 'etcdctl'))('without a scheduler', () => {
  let trial: LocalTrial;
  let closing: Promise<void> | null = null;
  const loseMesos = (): Promise<void> => (closing ??= trial.close());

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-bare-'));
    archive = join(directory, 'archive');
    trial = await startLocalTrial(
      {
        directory: join(directory, 'trial'),
        keep: true,
        size: 1,
        agents: 1,
        port: 0,
        isBare: true,
        schedulerArgs: withOpenChoices(['--archive', archive]),
      },
      never,
    );
    await until('the first full backup', LIMIT_MS, async () => (await trial.api.view()).archive?.lastFull);
    const { client } = (await trial.api.view()).endpoints;
    await promisify(execFile)('etcdctl', [`--endpoints=${client.join()}`, 'put', 'greeting', 'hello']);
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
});
