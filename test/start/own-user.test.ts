import { expect, test } from 'vitest';
import { onDcos, onMarathon } from './app-platforms.ts';
import { failed, openSite, succeeded } from './site.ts';

const FOLDER = '/etc/etcd-mesos-etcd';

test.for([
  ['Marathon', onMarathon, 'marathon.json'],
  ['DC/OS', onDcos, 'dcos.json'],
] as const)('%s: a scheduler that runs as nobody gets a user of its own', async ([, open, file], context) => {
  const { init, run, start, attempt, edit, view, platform, home } = await openSite(context, open);
  const onAgents = (script: string): Promise<string> =>
    run(`for agent in a b; do ssh $agent '${script}'; done`);
  const readByNobody = async (): Promise<string> => {
    const find = `find ${FOLDER} ${home}/archive -type f -readable 2>/dev/null`;
    return await onAgents(`setpriv --reuid nobody --regid 65534 --clear-groups ${find}; true`);
  };

  await init();
  await run(`sed -i 's/"user": "etcd-mesos-etcd"/"user": "nobody"/' etcd/${file}; chown nobody archive`);
  await onAgents(
    `cd ${home}/etcd; install -D -o nobody -m 400 -t ${FOLDER} order-key.pem archive.key roles zk.auth`,
  );
  expect(succeeded(await start())).toContain('every task of that user can read its keys');
  await run('etcd-mesos deliver --config etcd a b; cp etcd/options.json good.json');

  const startWithAgents = () => attempt(`AGENTS='a b' etcd-mesos start --config etcd ${platform.startFlags}`);
  edit({ 'archive-copy': `${home}/unmounted` });
  expect(failed(await startWithAgents())).toMatch(/was not launched.*It runs with them again/s);
  await run(`${platform.program} backup now --config etcd`);
  expect(await readByNobody()).toMatch(/order-key\.pem.*archive\.json/s);

  await run('cp good.json etcd/options.json');
  succeeded(await startWithAgents());
  await run(`${platform.program} backup now --config etcd`);
  expect(await readByNobody()).toBe('');
  expect(await view()).toMatchObject({ health: { state: 'healthy' }, archive: { state: 'following' } });
  expect(succeeded(await start())).not.toMatch(/^\+ |nobody/m);
});
