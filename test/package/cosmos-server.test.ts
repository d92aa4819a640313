import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { EXAMPLE_DOWNLOADS, repositoryFile } from '../../scripts/package/universe-files.ts';
import { skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { startCosmos } from './cosmos-server.ts';
import { writeDcos } from './dcos-stand-in.ts';
import { type App, keepApps, type Task } from './marathon.ts';

test('like open source DC/OS, the stand-ins refuse an app that names a secret', async (context) => {
  skipWithout(context, 'curl');
  const home = temporaryDirectory(context);
  const repository = join(home, 'repo.json');
  writeFileSync(repository, repositoryFile(EXAMPLE_DOWNLOADS));
  const apps = keepApps<App, Task>(context, {
    hosts: () => [],
    launch: () => Promise.reject(new Error('no agent')),
  });
  const cosmos = await startCosmos(context, { ...apps, repository });
  await writeDcos(home, { variant: 'open', ...cosmos.commands });

  const install = async (kubernetes: object): Promise<unknown> => {
    writeFileSync(join(home, 'options.json'), JSON.stringify({ kubernetes }));
    const words = ['package', 'install', '--options=options.json', 'kubernetes', '--yes'];
    return await promisify(execFile)(join(home, 'dcos'), words, { cwd: home });
  };

  await expect(install({ 'secrets-directory': '' })).rejects.toThrow('Object is not valid');
  expect(apps.answer('/v2/apps/kubernetes')).toBeNull();

  await install({ 'etcd-mesos-framework-name': 'etcd' });
  expect(apps.answer('/v2/apps/kubernetes')).not.toBeNull();
});
