import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { createOperator, skipWithoutOperator } from '../cli/operator.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { ask, canWrite } from '../tls/requests.ts';

test('an operator who is not root, and has neither the mount nor the key, undoes a deletion', async (context) => {
  skipWithoutOperator(context);
  const trial = await startRecoveryTrial(context, { agents: 1 });
  const keyFile = join(trial.directory, 'archive.key');
  trial.start('--cluster-size', '1', '--archive', trial.archive, '--archive-key-file', keyFile);

  const [seat] = (await trial.inStage('closed')).record.seats;
  const port = seat?.ports?.client ?? 0;
  const { identity } = await trial.issue('app');
  const range = { key: btoa('/app/flags') };

  await trial.awaitArchived(1n);
  expect(await canWrite(port, identity, '/app/flags')).toBe(true);
  const deletion = await ask(port, identity, '/v3/kv/deleterange', range);
  await trial.awaitArchived(BigInt(JSON.parse(deletion.text).header.revision));

  const { prefix } = createOperator(context, trial.archive, [trial.tokenFile]);
  const backup = (...words: readonly string[]) => {
    const connection = ['--scheduler', trial.apiUrl, '--token-file', 'admin.token'];
    const [program = '', ...args] = [...prefix, 'etcd-mesos', 'backup', ...words, ...connection];
    return promisify(execFile)(program, args, { env: { PATH: process.env['PATH'] } });
  };

  const log = await backup('log', '--summary');
  expect(log.stdout).toMatch(/backup undo .*--scheduler \S+ --token-file admin.token/);

  const undo = await backup('undo', '--prefix', '/app/', '--archive', trial.archive, '--yes');
  expect(undo.stderr).toContain(`${trial.archive}, is used through the scheduler`);
  expect((await ask(port, identity, '/v3/kv/range', range)).text).toContain(btoa('value'));
});
