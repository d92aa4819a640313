import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { acceptedEtcds, scenarioEtcd } from '../real-etcd/binaries.ts';
import { isReadyToMove, pkiIn, startOldCluster } from '../recovery/old-etcd.ts';
import { until } from '../wait.ts';
import { commandBlocks, isAsShown } from './command-blocks.ts';
import { AS_ALICE, builtEtcd, ETCDCTL, newHost } from './new-host.ts';
import { newUser, shell, start, TOOLCHAINS, type User } from './new-user.ts';

/* From the README's install to a first drill, a rehearsal and a lost site. */

const ROOT = join(import.meta.dirname, '../..');
const SAFE = { safety: { verdict: 'yes' }, warnings: [], tls: { servesTls: true } };

const [, , install, three] = commandBlocks('README.md');
const [, init, startCommand, , status, ...clients] = commandBlocks('docs/install.md');
const [restore, rehearse] = commandBlocks('docs/lost-site.md').filter(({ mark }) => mark === 'directory');
if (!install || !three || !init || !startCommand || !status || !restore || !rehearse) expect.unreachable();
const SET_UP = init.commands + startCommand.commands;
const CONNECT = status.commands + clients.map(({ commands }) => commands).join('');

/** Has a copy of this checkout's build where the services can read it, which saves the minutes of an install. */
async function userWithBuild(directory: string): Promise<User> {
  const PATH = `${directory}/dist:${directory}/prefix/bin:${directory}/tools/bin:${process.env['PATH']}`;
  const user = { cwd: directory, env: { PATH, HOME: directory } };
  await shell(`cp -r ${quote(ROOT)}/dist .`, user);
  return user;
}

/** Starts the guide's cluster, and waits until both places have its key. */
async function startCluster(context: TestContext) {
  const host = await newHost(context, userWithBuild);
  const mesos = await host.startSite('10.0.0.1', 'first');
  await host.run(SET_UP + CONNECT);
  await until('both places to catch up', PHASE_MS_MAX, async () => {
    const { members, archive } = await host.view();
    const revisions = [archive?.archivedRevision, archive?.copy?.copiedRevision];
    return members.every(({ revision }) => revision !== '1' && revisions.every((one) => one === revision));
  });
  return { ...host, mesos };
}

test.for(TOOLCHAINS)(
  'the README’s install and three commands give a closed cluster whose data is safe, with Node.js $node',
  async (toolchain, context) => {
    const { run, view, startSite } = await newHost(context, (at) => newUser(at, toolchain));
    await run(`${install.commands}rm -r dist node_modules src`);
    await startSite('10.0.0.1', 'first');
    expect(await run(three.commands)).toContain('lose-majority: passed');
    const shown = await run(status.commands);
    expect(isAsShown(shown, status.output), shown).toBe(true);
    expect(await view()).toMatchObject(SAFE);
    for (const service of ['etcd-mesos-etcd', 'etcd-proxy-etcd']) {
      const pid = `$(systemctl show --property=MainPID --value ${service})`;
      expect(await run(`ps -o user:32= -p ${pid}`)).toBe(`${service}\n`);
    }
    expect(await run('systemd-analyze verify ~/etcd/*.service ~/etcd/proxy/*.service 2>&1')).not.toContain(
      '-etcd',
    );
    expect(await run('ls /etc/etcd-proxy-etcd')).toBe('proxy.json\nproxy.token\n');
    expect(await run(CONNECT)).toMatch(/\nOK\n.*\nOK\n$/s);
    expect(await run('cat "$(etcd-mesos --help | tail -n 1 | xargs)"')).toContain(init.commands);
  },
);

test.for(['archive', 'far-away'])(
  'one command brings a lost site back without /mnt/%s',
  async (lost, context) => {
    const { directory, pathOf, places, run, mesos, startSite, wipe } = await startCluster(context);
    await wipe();
    await mesos.close();
    const kept = quote(`${directory}/it's 100% $HOME`);
    await run(`umount /mnt/${lost} && rmdir /mnt/${lost} && cp -r ~/etcd ${kept} && rm -r ~/etcd`);
    places.set('~/etcd', kept);
    await startSite('10.1.0.1', 'second');
    expect(await run(`echo y | ${restore.commands}`)).toContain('etcd is healthy');
    for (const client of [ETCDCTL, AS_ALICE])
      expect(await run(`${client} get greeting`)).toBe('greeting\nhello\n');
    expect(await run('etcd-mesos status --config ~/etcd')).not.toContain('start-option-left');
    expect(statSync(pathOf(`/mnt/${lost}`)).uid).not.toBe(0);
  },
);

test('one command rehearses that beside the living cluster, which notices nothing', async (context) => {
  const { directory, pathOf, user, local, run, view } = await startCluster(context);
  // The living scheduler writes these at its own pace, some after a place has caught up.
  const late = ['archive', 'far-away'].flatMap((place) =>
    ['life.json', 'tests.json', 'tls/keys'].map((file) => pathOf(`/mnt/${place}/${file}`)),
  );
  await until('the living cluster’s own files', PHASE_MS_MAX, () => late.map((file) => statSync(file)));
  const contents = (): Promise<string> =>
    run('cd ~/etcd && find . -type f -exec cksum {} + | sort; ls /mnt/*');
  const [before, { members, epoch }] = [await contents(), await view()];
  const rehearsed = (words: string): string =>
    `etcd-mesos ${words} --config ~/etcd --scheduler https://127.0.0.1:23401`;
  const stop = await start(local(rehearse.commands), local(rehearsed('status')), user);
  expect(await run(rehearsed('status'))).toContain('etcd-rehearsal is healthy');
  const endpoints = (await run(rehearsed('endpoints etcd-servers'))).trim();
  await run(rehearsed(`tls issue tester --out ${directory}/tester`));
  const asTester = `--cert ${directory}/tester/tester.crt --key ${directory}/tester/tester.key`;
  const inRehearsal = `etcdctl --endpoints ${endpoints} --cacert ${directory}/tester/ca.pem ${asTester}`;
  expect(await run(`${AS_ALICE} get greeting`)).toContain('hello');
  expect(await run(`${AS_ALICE} ${asTester} get greeting || echo refused`)).toBe('refused\n');
  expect(await run(`${inRehearsal} get greeting && ${inRehearsal} put greeting rehearsed`)).toContain(
    'hello',
  );
  await run(rehearsed('uninstall --destroy-data'));
  await stop();
  expect(await contents()).toBe(before);
  expect(await run(`${ETCDCTL} get greeting`)).toBe('greeting\nhello\n');
  expect(await view()).toMatchObject({
    epoch,
    members: members.map(({ memberId }) => ({ memberId })),
    archive: { state: 'following' },
  });
});

test('docs/migrate.md moves in from a closed etcd with init and start, and its directory restores a lost site', async (context) => {
  const { directory, places, run, view, startSite, wipe } = await newHost(context, userWithBuild);
  const pki = pkiIn(directory);
  const ours = builtEtcd() ?? expect.unreachable();
  const from = scenarioEtcd(acceptedEtcds().filter(({ version }) => version.minor <= ours.version.minor));
  const old = await startOldCluster(context, from, { directory: join(directory, 'old'), pki });
  await old.etcdctl('put greeting hello');
  const mesos = await startSite('10.0.0.1', 'first');
  places.set('https://10.0.1.1:2379,https://10.0.1.2:2379,https://10.0.1.3:2379', old.urls.join());
  places.set('/etc/kubernetes/pki/etcd/ca.crt', pki.ca);
  places.set('/etc/kubernetes/pki/apiserver-etcd-client', pki.client);
  const [setUp = '', cutOver = ''] = commandBlocks('docs/migrate.md').map(({ commands }) => commands);
  expect(await run(`{ ${setUp} } 2>&1`)).toContain('Next: etcd-mesos move-in cut-over');
  expect(await run(`${ETCDCTL} put greeting before --prev-kv`)).toBe('OK\ngreeting\nhello\n');
  await until('the proxy to be ready', PHASE_MS_MAX, async () => isReadyToMove(await view()));
  expect(await run(`echo y | { ${cutOver} }`)).toContain('no acknowledged write is lost');
  await old.kill(0, 1, 2);
  expect(await run(`${ETCDCTL} put greeting after --prev-kv`)).toBe('OK\ngreeting\nbefore\n');
  await until('a first backup', PHASE_MS_MAX, async () => (await view()).recovery.last?.state === 'finished');

  // The copy of the directory that an operator has kept still names the old cluster.
  await until('the archive to catch up', PHASE_MS_MAX, async () => {
    const { members, archive } = await view();
    return members.every(({ revision }) => revision === '4' && archive?.archivedRevision === revision);
  });
  await wipe();
  await mesos.close();
  await startSite('10.1.0.1', 'second');
  await run(`echo y | ${restore.commands}`);
  expect(await run(`${ETCDCTL} get greeting`)).toBe('greeting\nafter\n');
});
