import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { acceptedEtcds, scenarioEtcd } from '../real-etcd/binaries.ts';
import { isReadyToMove, pkiIn, startOldCluster } from '../recovery/old-etcd.ts';
import { until } from '../wait.ts';
import { blocksUnder, commandBlocks, isAsShown } from './command-blocks.ts';
import { builtEtcd, ETCDCTL, newHost } from './new-host.ts';
import { newUser, TOOLCHAINS, userWithBuild } from './new-user.ts';

/* From the README's install to a first drill, and from a move to a lost site. */

const SAFE = { safety: { verdict: 'yes' }, warnings: [], tls: { servesTls: true } };

const [, , install, three] = commandBlocks('README.md');
const [, init, , , status, ...clients] = commandBlocks('docs/install.md');
const [restore] = blocksUnder('docs/lost-site.md', '2. Restore the cluster');
if (!install || !three || !init || !status || !restore) expect.unreachable();
const CONNECT = status.commands + clients.map(({ commands }) => commands).join('');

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
  expect(await run(`{ ${setUp} } 2>&1`)).toContain('Next: etcd-mesos move-in rehearse');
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
