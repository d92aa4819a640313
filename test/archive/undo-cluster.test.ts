import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import * as z from 'zod';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { ADMIN_TOKEN } from '../readme-set-up.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';

const KEYS = 20_000;
const QUOTA_BYTES = 64 * 2 ** 20;
const resultSchema = z.object({
  result: z.object({ keys: z.record(z.string(), z.number()), undoCommand: z.string() }),
});

test('an undo survives kill -9, is audited, can be undone, and respects the quota', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive, '--quota-backend-bytes', String(QUOTA_BYTES));
  await trial.settled('three members');
  await trial.awaitArchived(1n);
  const etcd3 = new Etcd3({ hosts: (await trial.startProxy()).url });
  context.onTestFinished(() => etcd3.close());
  const fill = async (prefix: string, count: number, value: Buffer): Promise<string> => {
    for (let from = 0, step = value.length > 1000 ? 1 : 100; from < count; from += step) {
      const keys = Array.from({ length: step }, (_, at) => Buffer.from(`${prefix}${from + at}`));
      await etcd3.kv.txn({ success: keys.map((key) => ({ request_put: { key, value } })) });
    }
    const { revision } = (await etcd3.delete().prefix(prefix)).header;
    await trial.awaitArchived(BigInt(revision));
    return String(BigInt(revision) - 1n);
  };
  const count = async (prefix: string) => await etcd3.getAll().prefix(prefix).count();
  const archive = ['--archive', trial.archive];
  const undo = [
    'backup',
    'undo',
    '--prefix',
    "/it's/",
    '--to',
    await fill("/it's/", KEYS, Buffer.from('old')),
    ...archive,
  ];

  for (const args of [['--prefix', ''], ['--prefix'], []])
    expect(
      (await trial.cli('backup', 'undo', ...args, '--to', '2', '--yes', '--prune', ...archive)).code,
    ).toBe(2);
  expect(await trial.cli(...undo)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${KEYS} keys: missing now`) as string,
  });
  expect(await count("/it's/")).toBe(0);

  const scheduler = ['--scheduler', trial.apiUrl, '--token-file', trial.tokenFile];
  const when = until('the first keys', PHASE_MS_MAX, async () => (await count("/it's/")) > 0);
  const work = dirname(trial.archive);
  const killed = await runCli(
    [...undo, '--yes', ...scheduler, '--work-dir', work],
    {},
    { signal: 'SIGKILL', when },
  );
  expect([killed.signal, globSync('etcd-mesos-scratch-*/.*', { cwd: work })]).toEqual(['SIGKILL', []]);
  const written = await count("/it's/");
  const more = until('more keys', PHASE_MS_MAX, async () => (await count("/it's/")) > written + 127);
  expect(await runCli([...undo, '--yes', ...scheduler], {}, { signal: 'SIGINT', when: more })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('To write the rest') as string,
  });
  await etcd3.put("/it's/newer").value('kept');
  const { result } = resultSchema.parse(JSON.parse(await trial.command(...undo, '--yes', '--json')));
  expect(await count("/it's/")).toBe(KEYS + 1);
  const audit = JSON.parse(
    await createSchedulerClient(trial.apiUrl, { token: ADMIN_TOKEN }).text('/v1/audit'),
  ) as unknown;
  expect(audit).toContainEqual(
    expect.objectContaining({
      details: expect.objectContaining({ stage: 'finished', keys: result.keys['bringBack'] }) as object,
    }),
  );

  await trial.awaitArchived(BigInt((await etcd3.put("/it's/latest").value('kept')).header.revision));
  const inverse = result.undoCommand.replace(`'/it'\\''s/'`, "/it's/").split(' ').slice(1);
  expect((await runCli([...inverse, '--yes'], { ETCD_MESOS_TOKEN_FILE: trial.tokenFile })).code).toBe(0);
  expect(await count("/it's/")).toBe(KEYS + 2 - (result.keys['bringBack'] ?? 0));

  // The commands that are printed work in a shell, whatever bytes the keys have.
  const shell = async (line: string): Promise<string> => {
    const script = `etcd-mesos() { '${process.execPath}' '${PROGRAM}' "$@"; }; ${line} --json`;
    const env = {
      ETCD_MESOS_SCHEDULER: trial.apiUrl,
      ETCD_MESOS_TOKEN_FILE: trial.tokenFile,
      ETCD_MESOS_ARCHIVE: trial.archive,
    };
    return (await promisify(execFile)('/bin/bash', ['-c', script], { env })).stdout;
  };
  const key = Buffer.from("\xff\n'/\xff", 'latin1');
  await etcd3.put(key).value('old');
  const { revision } = (await etcd3.delete().key(key)).header;
  await trial.awaitArchived(BigInt(revision));
  const rows = JSON.parse(await shell(`etcd-mesos backup log --summary --from ${revision}`)) as {
    command?: string;
  }[];
  const odd = resultSchema.parse(JSON.parse(await shell(`${rows.at(-1)?.command} --yes`)));
  expect(await etcd3.get(key).string()).toBe('old');
  await trial.awaitArchived(BigInt(revision) + 1n);
  await shell(`${odd.result.undoCommand} --yes`);
  expect(await etcd3.get(key).string()).toBeNull();

  const to = await fill('/large/', 25, Buffer.alloc(2 ** 20, 1));
  const refused = await trial.cli('backup', 'undo', '--prefix', '/large/', '--to', to, '--yes', ...archive);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('of its quota') as string });
  expect(await count('/large/')).toBe(0);
});
