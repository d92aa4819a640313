import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { startUndoWorld } from '../real-etcd/undo-world.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { takeSnapshot } from './lone-etcd.ts';

test('a restored cluster takes its own older backups unasked, and another’s only by its ID', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--archive', trial.archive, '--cluster-size', '1');
  await trial.settled('one member');
  const etcd3 = new Etcd3({ hosts: (await trial.startProxy()).url });
  context.onTestFinished(() => etcd3.close());

  await etcd3.put('/app/in-file').value('own');
  const { revision } = (await etcd3.put('/app/in-archive').value('own')).header;
  const file = join(trial.directory, 'before.db');
  writeFileSync(file, await takeSnapshot(etcd3));
  await trial.awaitArchived(BigInt((await etcd3.delete().prefix('/app/')).header.revision));
  await trial.command('restore', '--into-cluster', '--to=head', '--yes');
  const { oldEpoch, result } = await trial.recovered(2);
  expect(result?.clusterId).not.toBe(oldEpoch?.clusterId);

  await trial.command('backup', 'undo', '/app/in-file', `--snapshot=${file}`, '--yes');
  await trial.command(
    'backup',
    'undo',
    '/app/in-archive',
    `--archive=${trial.archive}`,
    `--to=${revision}`,
    '--yes',
  );
  const own = { '/app/in-archive': 'own', '/app/in-file': 'own' };

  const other = await startUndoWorld(scenarioEtcd());
  await other.etcd3.put('/app/secret').value('other');
  const undo = [
    'backup',
    'undo',
    '/app/secret',
    `--archive=${other.archive}`,
    `--to=${await other.archived()}`,
    '--yes',
  ];
  const consent = `--into-other-cluster ${result?.clusterId}`;
  expect(await trial.cli(...undo)).toMatchObject({ code: 1, stderr: expect.stringContaining(consent) });
  expect(await etcd3.getAll().prefix('/app/').strings()).toEqual(own);

  await trial.command(...undo, ...consent.split(' '));
  expect(await etcd3.getAll().prefix('/app/').strings()).toEqual({ ...own, '/app/secret': 'other' });
});
