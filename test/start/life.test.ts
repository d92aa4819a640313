import { expect, test } from 'vitest';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { until } from '../wait.ts';
import { dropIn } from './hosts.ts';
import { failed, installBuild, onSystemd, openSite, SOCKET, succeeded, WAIT_MS_MAX } from './site.ts';
import { startWriter } from './writer.ts';

const ETCDCTL = `etcdctl --endpoints ${SOCKET} --command-timeout 20s`;
const BOB = '0123456789abcdef'.repeat(4);
const LOGIN = { credentials: { etcd: 'of-the-scheduler' } };
const OPERATORS_EDITS = `echo ETCD_MESOS_ARCHIVE_KEEP_FULLS=17 >/etc/mine.env
  ${dropIn('etcd-mesos-etcd', 'EnvironmentFile=/etc/mine.env')}
  ${dropIn('etcd-proxy-etcd', 'User=root')}`;

test('a cluster loses no write from its install by the last release to its uninstall, with an operator’s drop-ins', async (context) => {
  const release = await releasedProgram(context, LAST_RELEASE);
  const site = await openSite(context, onSystemd, { size: 3, access: LOGIN });
  const { home, platform, attempt, run, start, edit, view } = site;
  const proxyProcess = (): Promise<string> =>
    run('systemctl show --property=MainPID --value etcd-proxy-etcd');
  const expectEditsApply = async (): Promise<void> => {
    const variables = await run(`tr '\\0' '\\n' </proc/${(await platform.processes()).trim()}/environ`);
    expect(variables).toContain('ETCD_MESOS_ARCHIVE_KEEP_FULLS=17\n');
    expect(await run(`stat -c %U /proc/${(await proxyProcess()).trim()}`)).toBe('root\n');
  };
  const followAdvice = async (output: string): Promise<void> => {
    await run(/^Next: (.*update.*)/m.exec(output)?.[1] ?? expect.unreachable(output));
    await until('the update', 2 * WAIT_MS_MAX, async () =>
      (await view()).plans.every(({ status }) => status === 'COMPLETE'),
    );
  };

  installBuild(home, release);
  await run(`echo ${LOGIN.credentials.etcd} >secret; echo 'far:/etcd /mnt/far-away nfs nofail' >/etc/fstab`);
  await run(OPERATORS_EDITS);
  await site.init('etcd', '--principal etcd --secret-file secret --archive-copy /mnt/far-away');
  edit({ artifact: undefined, 'archive-keep-fulls': 18 });
  await run(`echo ${BOB} >bob.token; echo ${BOB} bob destroy >>etcd/roles`);
  await run(`etcd-mesos start --config etcd ${platform.startFlags}`);
  const writer = startWriter(context, site, () => ETCDCTL);
  await writer.expectProgress();

  installBuild(home);
  const check = 'etcd-mesos check --config etcd';
  await run('echo NODE_COUNT=3 >>/etc/mine.env; echo SNAPSHOT_COUNT=10000 >>/etc/mine.env');
  expect(failed(await attempt(check))).toContain('etcd-mesos-etcd would not start');
  await run("sed -i '/_COUNT=/d' /etc/mine.env");
  expect(succeeded(await attempt(check))).not.toContain('would not start');

  const upgrade = succeeded(await start());
  expect(upgrade).toContain('The directory’s archive-keep-fulls has no effect');
  expect(upgrade).toMatch(
    new RegExp(`etcd-proxy-etcd still runs ${LAST_RELEASE.name}\\..*systemctl restart etcd-proxy-etcd`),
  );
  await followAdvice(upgrade);
  await writer.expectProgress();

  await run('systemctl restart etcd-proxy-etcd');
  await writer.expectProgress();
  await expectEditsApply();
  const firstProxy = await proxyProcess();

  edit({ mem: '1GiB' });
  const growth = succeeded(await start());
  expect(growth).toContain('mem: 768MiB → 1GiB');
  await followAdvice(growth);
  await writer.expectProgress();

  const schedulerProcess = (): Promise<string> => run('systemctl show --property MainPID etcd-mesos-etcd');
  const beforeToken = await schedulerProcess();
  await run('openssl rand -hex 32 >eve.token; echo "$(cat eve.token) eve operate" >>etcd/roles');
  expect(succeeded(await start())).toMatch(
    /picks this up as it runs:\n.*roles has changed\n.*eve .* is added/,
  );
  await run('etcd-mesos backup now --config etcd --token-file eve.token');
  expect(await schedulerProcess()).toBe(beforeToken);

  // The options go back, and the token that was removed with them does not.
  const asBob = 'etcd-mesos backup now --config etcd --token-file bob.token';
  await run(`${asBob}; sed -i '/ bob /d' etcd/roles`);
  edit({ port: new URL(site.master()).port });
  expect(failed(await start())).toMatch(/has exited with 4.*It runs with them again/s);
  edit({ port: platform.port });
  expect(failed(await attempt(asBob))).toContain('token is wrong');
  await writer.expectProgress();
  expect(await proxyProcess()).toBe(firstProxy);

  await platform.reboot(['archive']);
  expect(succeeded(await start())).toContain('/mnt/far-away is left alone, because /etc/fstab names');
  expect(await run('stat -c %U /mnt/far-away; ls -A /mnt/far-away')).toBe('root\n');
  expect((await view()).warnings.map(({ code }) => code)).toContain('backup-mount-missing');
  await writer.expectProgress();
  await platform.reboot();
  await writer.expectProgress();

  await run(`etcd-mesos start --config etcd --master ${site.master()} --rehearse-into /var/lib/try --yes >try.txt 2>&1 &
    until grep 'uninstall --destroy-data' try.txt >remove.sh; do kill -0 $! || { cat try.txt; exit 1; }; sleep 1; done
    sh remove.sh; kill $!; wait`);
  expect(await run('systemctl is-active etcd-mesos-etcd')).toBe('active\n');
  await writer.expectProgress();

  // Only what is archived can outlive a site.
  await writer.stop();
  const revision = (await run(`${ETCDCTL} get none -w json | jq .header.revision`)).trim();
  await until(
    'the last write in the archive',
    WAIT_MS_MAX,
    async () => (await view()).archive?.archivedRevision === revision,
  );
  await site.loseSite();
  await run(OPERATORS_EDITS);
  // Without this address, the proxy can only ask the master, which wants a login.
  edit({ scheduler: undefined }, 'etcd/proxy/proxy.json');
  expect(failed(await start(`--master ${site.master()}`, 'etcd/proxy'))).toContain(
    'the master refuses the proxy',
  );
  expect(succeeded(await start(`--master ${site.master()} --bootstrap=restore --yes`))).toContain(
    'Clients connect to',
  );
  await writer.expectAll();
  await expectEditsApply();

  expect(await run('etcd-mesos uninstall --destroy-data --config etcd')).toContain(
    '/etc/etcd-mesos-etcd/archive.key',
  );
  await platform.reboot();
  expect((await attempt('systemctl is-active etcd-mesos-etcd etcd-proxy-etcd')).output).toBe(
    'inactive\ninactive\n',
  );
});
