import { expect, test } from 'vitest';
import { freePorts, until } from '../wait.ts';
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

  edit({ 'power-check-command': undefined, 'archive-copy': undefined, 'archive-copy-key-file': undefined });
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

test('a proxy counts as started only once it works, or if its cluster is away', async (context) => {
  const { init, attempt, run, start, edit } = await openSite(context, onSystemd);
  await init();
  await run('cp -a etcd/proxy proxy');
  const early = succeeded(await start('', 'proxy'));
  expect(early).toContain('the cluster is away');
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
  expect(failed(await start('', 'etcd/proxy'))).toContain('the proxies of client were revoked');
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
