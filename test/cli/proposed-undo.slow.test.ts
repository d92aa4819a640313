import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { fullAt } from '../backup/aged-archive.ts';
import { sampleArchive, sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import { outputOf } from '../production/trial.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { runCli } from './run-cli.ts';

test('the undo that a summary proposes reaches the directory’s cluster, unless the archive is another’s', async (context) => {
  const archive = temporaryDirectory(context);
  const opened = await sampleArchive(await openDirectoryArchiveStore(archive));
  const log = await sampleWriter(opened, 1);
  await log.writeGap({ reason: 'begin', from: '1', to: '10' });
  await fullAt(opened, 10, Date.now());
  await log.write({ atMs: Date.now(), leases: [], revisions: sampleRevisions(11n, 20n) });
  await log.close();

  const config = temporaryDirectory(context);
  const proposed = async (own: string, ...args: readonly string[]): Promise<string> => {
    writeFileSync(join(config, 'options.json'), JSON.stringify({ master: '127.0.0.1:1', archive: own }));
    const printed = outputOf(await runCli(['backup', 'log', '--summary', '--config', config, ...args]));
    return /etcd-mesos backup undo .*/.exec(printed)?.[0] ?? expect.unreachable(printed);
  };
  expect(await proposed(archive)).toContain(` --config ${config}`);
  expect(await proposed(`${archive}-other`, '--archive', archive)).not.toContain('--config');
});
