import { expect, test } from 'vitest';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { freePorts, until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { dropIn, UNITS } from './hosts.ts';
import { failed, onSystemd, openSite, SOCKET, succeeded, WAIT_MS_MAX } from './site.ts';

const PUT = `etcdctl --endpoints ${SOCKET} --command-timeout 30s put greeting hello`;

test('the services get the files and rights that their options need, and no more', async (context) => {
  const { init, attempt, run, start, edit, home } = await openSite(context, onSystemd);
  const privileges = (): Promise<string> =>
    run('systemctl show --property=NoNewPrivileges --value etcd-mesos-etcd');
  await init();
  await run('openssl rand -hex 32 >etcd/copy.key');
  edit({ 'archive-copy': '/mnt/far-away', 'archive-copy-key-file': 'copy.key' });
  succeeded(await start());
  expect(await privileges()).toBe('yes\n');
  const levels = await run(
    'journalctl --identifier etcd-proxy-etcd --identifier etcd-mesos-etcd --priority warning --output cat | jq -r .level | sort -u',
  );
  expect(levels).toMatch(/^(error\n)?warn\n$/);

  await run(
    `mkdir -m 700 private; printf '#!/bin/sh\\necho on\\n' | tee etcd/power >private/power; chmod 755 */power`,
  );
  edit({ 'power-check-command': `${home}/private/power` });
  expect(failed(await start())).toContain(`the user etcd-mesos-etcd cannot run ${home}/private/power`);
  edit({ 'power-check-command': './power' });
  succeeded(await start());
  expect(await privileges()).toBe('no\n');

  edit({ 'power-check-command': undefined, 'archive-copy': 'none', 'archive-copy-key-file': undefined });
  expect(succeeded(await start())).toContain('No option names /etc/etcd-mesos-etcd/copy.key');
  expect(await run('ls /etc/etcd-mesos-etcd')).toBe(
    'archive.key\ncopy.key\noptions.json\norder-key.pem\nroles\n',
  );

  await run('cp bin/etcd newer; echo >>newer; mv newer bin/etcd');
  expect(succeeded(await start('--dry-run'))).toContain('etcd has changed');

  const asMember = `setpriv --reuid nobody --regid clients --clear-groups ${PUT}`;
  await run('groupadd clients');
  edit({ 'socket-group': 'clients' }, 'etcd/proxy/proxy.json');
  expect(succeeded(await start('', 'etcd/proxy'))).toContain('Root and the group clients can reach etcd');
  await run(asMember);
  expect(await run('stat -c "%a %G" /var/lib/etcd-proxy-etcd/etcd.sock')).toBe('660 clients\n');
  expect(await run('find /var/lib/etcd-proxy-etcd -type f -perm /077')).toBe('');

  await run('systemctl stop etcd-mesos-etcd');
  expect(failed(await attempt('etcd-mesos status --config etcd'))).toContain(
    'systemctl status etcd-mesos-etcd',
  );
});

test('mistakes that no process would exit over are named first, and a new cluster may follow an uninstall', async (context) => {
  const { init, run, start, edit, platform } = await openSite(context, onSystemd);
  const [closed] = await freePorts(1);
  await init();
  expect(succeeded(await start())).toMatch(/Next: etcd-mesos drill run lose-majority .*--config /);
  await run('systemctl stop etcd-mesos-etcd; cp -a etcd sound');
  const installed = await platform.installation();

  await run('openssl rand -hex 32 >etcd/archive.key');
  edit({ master: `http://127.0.0.1:${closed}` });
  expect(failed(await start())).toMatch(/the new master does not answer.*another key than the backups/s);

  await run(`cp -a sound/. etcd; printf '#!/bin/sh\\r\\necho on\\r\\n' >etcd/power; chmod 755 etcd/power`);
  edit({ 'power-check-command': './power' });
  expect(failed(await start())).toContain('has Windows line ends');

  await run(`cp -a sound/. etcd; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 \\
    -pkeyopt ec_param_enc:explicit -nodes -subj /CN=ours -days 999 -keyout etcd/ca.key -out etcd/ca.crt`);
  edit({ 'tls-ca-certificate-file': 'ca.crt', 'tls-ca-key-file': 'ca.key' });
  expect(failed(await start())).toContain('explicit curve parameters');

  await run('cp -a sound/. etcd; openssl rand -hex 32 >etcd/proxy/proxy.token');
  edit({ 'state-dir': '/var/lib/elsewhere' });
  expect(succeeded(await start('--dry-run'))).toMatch(
    /^(?=.*roles lacks the token)(?=.*state stays behind)/s,
  );
  expect(succeeded(await start('--dry-run', 'etcd/proxy'))).toContain(
    'No scheduler has confirmed the new token',
  );
  edit({ 'framework-name': 'renamed' });
  expect(succeeded(await start('--dry-run'))).toContain('A new name means another cluster');
  expect(await platform.installation()).toBe(installed);

  await run(`cp -a sound/. etcd; cd /etc/systemd/system; mkdir etcd-mesos-etcd.service.d
    printf '[Service]\\nEnvironment=ETCD_MESOS_MEM=768\\n' >etcd-mesos-etcd.service.d/own.conf; systemctl daemon-reload`);
  expect(succeeded(await start())).toContain('The directory’s mem has no effect');
  await run(
    'etcd-mesos uninstall --destroy-data --config etcd; rm -r etcd; find /mnt/archive -mindepth 1 -delete',
  );
  await init();
  expect(succeeded(await start())).toContain('Clients connect to');
});

test('remove-keys takes the copies only of an uninstalled cluster, whose backups can still be restored', async (context) => {
  const { init, attempt, run, start } = await openSite(context, onSystemd);
  const copies = (): Promise<string> => run('find /etc -path "/etc/etcd-*" -type f');
  await init();
  succeeded(await start());

  await run('systemctl disable --now etcd-mesos-etcd etcd-proxy-etcd');
  expect(failed(await attempt('etcd-mesos remove-keys --config etcd --yes'))).toContain('is not uninstalled');
  expect(await copies()).toContain('/etc/etcd-mesos-etcd/archive.key');

  succeeded(await start());
  const output = await run('etcd-mesos uninstall --destroy-data --config etcd');
  const [advice] = /etcd-mesos remove-keys .*/.exec(output) ?? expect.unreachable(output);
  expect(failed(await attempt('etcd-mesos remove-keys --config /etc/etcd-mesos-etcd --yes'))).toContain(
    'has no copy',
  );
  await run(`${advice} --yes; ${advice}`);
  expect(await copies()).toBe('');

  expect(succeeded(await start('--bootstrap=restore --yes'))).toContain('Clients connect to');
});

test('a proxy counts as started only once it works, or if its cluster is away', async (context) => {
  const { init, attempt, run, start, edit } = await openSite(context, onSystemd);
  await init();
  await run('cp -a etcd/proxy proxy');
  const early = succeeded(await start('', 'proxy'));
  expect(early).toContain('the cluster is unreachable');
  expect(early).not.toContain('Clients connect');
  expect(succeeded(await start())).toContain(`Clients connect to ${SOCKET}`);
  expect(failed(await attempt('etcd-mesos status --config proxy'))).toContain('proxy status');

  edit({ 'listen-client-urls': 'http://0.0.0.0:2379' }, 'proxy/proxy.json');
  expect(failed(await start('', 'proxy'))).toContain('would open the cluster to the network');
  edit({ 'listen-client-urls': 'unix:///var/absent/etcd.sock' }, 'proxy/proxy.json');
  expect(failed(await start('', 'proxy'))).toMatch(
    /cannot listen at \/var\/absent.*It runs with them again/s,
  );
  await run('cp etcd/proxy/proxy.json proxy; openssl rand -hex 32 >proxy/proxy.token');
  expect(failed(await start('', 'proxy'))).toContain('does not accept the token');
  await run('mkdir -m 700 private; cp -r dist private');
  expect(failed(await attempt('private/dist/etcd-mesos start --config etcd/proxy'))).toContain(
    'cannot run etcd-mesos',
  );
  await run(PUT);

  await run('etcd-mesos tls revoke client --config etcd; systemctl stop etcd-proxy-etcd');
  expect(failed(await start('', 'etcd/proxy'))).toMatch(
    /^waiting: .*the proxies of client were revoked.*leaked, replace it first.*tls readmit client\n.*cannot serve/ms,
  );
  const asProxy = 'etcd-mesos proxy status --config etcd';
  expect(failed(await attempt(asProxy))).toContain('etcd-mesos tls readmit client');
  expect(JSON.parse(failed(await attempt(`${asProxy} --json`))).tls.problem).toEqual({ revoked: 'client' });
  await run('etcd-mesos tls readmit client --config etcd');
  expect(succeeded(await start('', 'etcd/proxy'))).toContain('Clients connect to');
});

const SCHEDULER = 'etcd-mesos-etcd';
const PROXY = 'etcd-proxy-etcd';

test('services keep working with the edits of their operator', async (context) => {
  const { init, run, start, edit, platform } = await openSite(context, onSystemd);
  const expectBothRestart = async (): Promise<void> => {
    await run(`systemctl restart ${SCHEDULER} ${PROXY}`);
    await until('both services', WAIT_MS_MAX, () => run(`${PUT}; etcd-mesos backup now --config etcd`));
  };
  await init();
  await run(`useradd other; install -d -o other /etc/sockets; ln -s /etc/sockets /var/sockets
    ${dropIn(PROXY, 'User=other')}`);
  edit({ 'listen-client-urls': `${SOCKET},unix:///var/sockets/etcd.sock` }, 'etcd/proxy/proxy.json');
  succeeded(await start());
  expect(await run(`stat -c %U /etc/sockets/etcd.sock /etc/${PROXY}/proxy.token`)).toBe('other\nother\n');

  // The scheduler's data is closed to the other user, so the scheduler that works stays.
  const before = await platform.processes();
  await run(dropIn(SCHEDULER, 'User=other'));
  expect(failed(await start())).toMatch(/other cannot use \/var\/lib.*chown -RH other \/mnt\/archive/s);
  await run(dropIn(SCHEDULER, 'User=absent'));
  expect(failed(await start())).toContain('there is no such user');
  expect(await platform.processes()).toBe(before);

  // Root needs no start after the edit. But it cannot read its files with the unit of release 0.7.
  await run(`${dropIn(SCHEDULER, 'User=root')}; ${dropIn(PROXY, 'User=root')}; systemctl daemon-reload`);
  await expectBothRestart();
  await run(`sed -i 's/^CapabilityBoundingSet=.*/CapabilityBoundingSet=CAP_NET_BIND_SERVICE/' ${UNITS}/etcd-*.service
    systemctl daemon-reload; systemctl restart ${SCHEDULER} ${PROXY}`);
  await until('both failures', WAIT_MS_MAX, () =>
    run(`systemctl is-failed ${SCHEDULER}; systemctl is-failed ${PROXY}`),
  );
  expect(succeeded(await start())).toContain('has User=root, so its unit restricts none of its rights');
  await run(PUT);

  // This drop-in works only with the installed unit, which no check can know.
  await run(`sed -i 's/^RestartSec=5/&\\nEnvironment=MINE=1/' ${UNITS}/${SCHEDULER}.service
    ${dropIn(SCHEDULER, 'User=root', 'ExecStartPre=/usr/bin/printenv MINE')}`);
  expect(failed(await start())).toContain('It runs with its former unit again');
  expect(await run(`systemctl show --property=SubState,Environment ${SCHEDULER}`)).toMatch(
    /MINE=1.*running/s,
  );

  await run(
    `${dropIn(SCHEDULER, 'User=root')}; mkdir a=b; cp -r dist a=b; ./a=b/dist/etcd-mesos start --config etcd`,
  );
  expect(await run(`systemctl cat ${SCHEDULER}`)).toContain('a=b/dist');
  await expectBothRestart();
});

test('check finds a variable of the installed unit that the scheduler would ignore or refuse', async (context) => {
  const { init, run, attempt, start } = await openSite(context, onSystemd);
  const check = 'etcd-mesos check --config etcd';
  await init();
  succeeded(await start());

  await run(dropIn(SCHEDULER, 'Environment=ETCD_MESOS_LOG_LEVEL=debug'));
  expect(succeeded(await attempt(check))).not.toContain(`variables of ${SCHEDULER}`);

  await run(dropIn(SCHEDULER, 'Environment=ETCD_MESOS_ARCHIVE_FORMAT=3'));
  for (const printed of [await attempt(check), await start('--dry-run')])
    expect(succeeded(printed)).toMatch(/ETCD_MESOS_ARCHIVE_FORMAT\s+has\s+no\s+effect/);

  await run(dropIn(SCHEDULER, 'Environment=NODE_COUNT=1 SNAPSHOT_COUNT=10000'));
  expect(failed(await attempt(check))).toMatch(/would not start.*ETCD_MESOS_SNAPSHOT_COUNT/s);
});

test('a plan names what systemd overrides and whose tokens change, and no file is too large for it', async (context) => {
  const { init, attempt, run, start, edit } = await openSite(context, onSystemd);
  const plan = async (): Promise<string> => succeeded(await start('--dry-run'));
  await init();
  await run(`mkdir /etc/${SCHEDULER}; cp etcd/* /etc/${SCHEDULER} || :`);

  await run(`printf 'ETCD_MESOS_MEM="900"\\nETCD_MESOS_CPUS=1\\n' >/etc/mine.env; systemctl set-environment CLUSTER_SIZE=3
    ${dropIn(SCHEDULER, 'EnvironmentFile=/etc/mine.env', 'UnsetEnvironment=ETCD_MESOS_CPUS')}`);
  expect((await plan()).match(/\S+(?= has no effect)/g)?.toSorted()).toEqual(['cluster-size', 'mem']);
  await run('rm /etc/mine.env; systemctl unset-environment CLUSTER_SIZE');
  expect(failed(await start('--dry-run'))).toContain('EnvironmentFile /etc/mine.env does not exist');
  await run(dropIn(SCHEDULER, 'EnvironmentFile='));
  expect(failed(await start('--dry-run --bootstrap=new'))).toContain('BOOTSTRAP=new would not reach it');

  await run(`sed -i 's/ admin destroy/ admin read/' etcd/roles`);
  edit({ 'framework-name': ' etcd ' }, 'etcd/proxy/proxy.json');
  const changed = await plan();
  expect(changed).toMatch(
    /token of admin with the role destroy is removed\n.*admin with the role read is added/,
  );
  expect(changed).not.toMatch(/[\da-f]{64}|token of client|another cluster/);

  edit({ 'move-from': 'https://127.0.0.1:1', 'move-from-ca-file': '/var/large' }, 'etcd/proxy/proxy.json');
  await run('truncate -s 3G /var/large');
  expect(failed(await start('--dry-run', 'etcd/proxy'))).toContain('/var/large is larger than 1 MiB');
  edit({ 'move-from': undefined, 'move-from-ca-file': undefined }, 'etcd/proxy/proxy.json');
  for (const file of ['etcd/admin.token', `/etc/${SCHEDULER}/.start.json`]) {
    await run(`[ ! -e ${file} ] || cp ${file} saved; truncate -s 3G ${file}`);
    expect(failed(await start('--dry-run'))).toContain(`${file} is larger than 1 MiB`);
    await run(`rm ${file}; [ ! -e saved ] || mv saved ${file}`);
  }

  await run('truncate -s 2100M etcd/etcd.db');
  edit({ 'initial-snapshot': 'etcd.db' });
  expect(await plan()).toContain(`would write /etc/${SCHEDULER}/etcd.db`);

  await run(': >etcd/admin.token');
  expect(failed(await start('--dry-run'))).toMatch(/admin.token .*is empty/);

  await run('mkdir /mnt/memory; mount -t tmpfs memory /mnt/memory');
  const { output } = await attempt('etcd-mesos check --config etcd --archive /mnt/memory');
  expect(output).toMatch(/in\s+the\s+scheduler’s\s+memory/);
});

test('a restore takes nothing from a scheduler that lives, and does not outlive a reboot', async (context) => {
  const { init, attempt, run, start, newMesos, platform } = await openSite(context, onSystemd);
  const [port] = await freePorts(1);
  await init();
  await run(`sed -i '1a // mine' etcd/options.json
    useradd --uid 777 other; cp -a etcd old; mkdir state; chown -R 777 old state /mnt/archive
    setpriv --reuid 777 --regid 777 --clear-groups etcd-mesos scheduler --config old --state-dir state --port ${port} >old.log 2>&1 &`);
  const backup = `etcd-mesos backup now --config old --scheduler https://127.0.0.1:${port}`;
  await until('the living cluster’s backup', WAIT_MS_MAX, () =>
    run(`test -e /mnt/archive/life.json; ${backup}`),
  );
  const { masterUrl } = await newMesos();
  const restore = `--master ${masterUrl} --bootstrap=restore --yes`;
  const nothing = await platform.installation();
  expect(failed(await start(restore))).toContain('a scheduler still writes to /mnt/archive');
  expect(await platform.installation()).toBe(nothing);

  // With the owner's ID nothing is taken, so the scheduler does the watching.
  await run('sed -i /^other:/d /etc/passwd');
  expect(failed(await start(restore))).toContain('a scheduler still writes to /mnt/archive');
  expect(failed(await attempt('etcd-mesos status --config etcd'))).toMatch(/still\s+writes/);
  await run(`${backup}; cmp etcd/options.json old/options.json`);

  await platform.reboot();
  await until('the refusal of an ordinary start', WAIT_MS_MAX, () =>
    run('systemctl is-failed etcd-mesos-etcd'),
  );
  await run('chown -R 778 /mnt/archive');
  expect(succeeded(await start(`${restore} --take-over-epoch 1`))).not.toContain('watching');
  expect(await run('journalctl --unit etcd-mesos-etcd')).not.toContain('cannot sign certificates');
  expect(succeeded(await start(restore))).not.toContain('Start or restart');
  expect(await run('cat etcd/options.json')).toMatch(new RegExp(`// mine.*"${masterUrl}"`, 's'));

  await run('echo ETCD_MESOS_BOOTSTRAP=restore >/run/etcd-mesos-etcd.env; systemctl restart etcd-mesos-etcd');
  await until('the warning', WAIT_MS_MAX, () =>
    run('etcd-mesos status --config etcd | grep start-option-left'),
  );
  expect(succeeded(await start())).not.toContain('start-option-left');
});

test('a disabled service belongs to no cluster once ZooKeeper shows that it has no state', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const { init, run, start } = await openSite(context, onSystemd);
  const zooKeeper = await startZooKeeper();
  context.onTestFinished(zooKeeper.dispose);
  for (const name of ['etcd', 'second'])
    await init(name, `--zk-framework-persist zk://${zooKeeper.address}/etcd`);
  await run(`cp -r etcd /etc/${SCHEDULER}; cp etcd/${SCHEDULER}.service ${UNITS}`);

  expect(succeeded(await start('--dry-run', 'second'))).toContain('it does not run');
  await zooKeeper.stop();
  expect(failed(await start('--dry-run', 'second'))).toContain('another order key');
});
