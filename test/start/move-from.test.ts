import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { pkiIn, startOldCluster } from '../recovery/old-etcd.ts';
import { failed, onSystemd, openSite, SOCKET, succeeded } from './site.ts';

const PROXY = 'etcd/proxy/proxy.json';

test('start refuses --move-from for a cluster that began empty, and its advice leads to a move', async (context) => {
  const { init, run, start, edit, home, platform } = await openSite(context, onSystemd);
  const pki = pkiIn(home);
  const old = await startOldCluster(context, scenarioEtcd(), { directory: join(home, 'old'), size: 1, pki });
  await old.etcdctl('put precious 1');
  await init();
  succeeded(await start());
  const installed = await platform.installation();

  const option = { 'move-from': old.urls.join() };
  edit(option, PROXY);
  expect(failed(await start('', 'etcd/proxy'))).toMatch(/etcd-proxy-etcd would not work.*began empty/s);
  edit(option);
  expect(failed(await start())).toMatch(/etcd-mesos-etcd would not work.*began empty/s);
  expect(await platform.installation()).toBe(installed);
  await run('systemctl stop etcd-mesos-etcd');
  expect(failed(await start())).toContain('began empty');

  const without = Object.fromEntries(old.flags.map((flag) => [flag.replace(/^--|=.*/g, ''), undefined]));
  edit(without);
  edit(without, PROXY);
  succeeded(await start());
  await run(
    'etcd-mesos uninstall --destroy-data --config etcd; rm -r etcd; find /mnt/archive -mindepth 1 -delete',
  );
  await init('etcd', old.flags.join(' '));
  expect(succeeded(await start())).toContain('Next: etcd-mesos move-in rehearse');
  edit(without);
  edit(without, PROXY);
  expect(failed(await start())).toContain('"move-from" was removed before the end of the move');

  await run('etcd-mesos move-in cut-over --config etcd --yes --max-pause 2m');
  succeeded(await start());
  expect(
    await run(`etcdctl --endpoints ${SOCKET} --command-timeout 30s get precious --print-value-only`),
  ).toBe('1\n');
  const copies = `find /etc/etcd-mesos-etcd /etc/etcd-proxy-etcd -type f -exec cmp -s ${pki.client}.key {} \\; -print`;
  expect(await run(copies)).toBe('');
});
