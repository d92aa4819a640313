import { expect, test } from 'vitest';
import { until } from '../wait.ts';
import { PLATFORMS } from './platforms.ts';
import { failed, KILLED, KILLER, openSite, type Site, succeeded } from './site.ts';

const BOB = '0123456789abcdef'.repeat(4);
const RESTART_MS_MAX = 60_000;

test.for(PLATFORMS)(
  'start looks first and proves its result, under $name',
  async ({ name, open }, context) => {
    const site = await openSite(context, open);
    const hasAgents = name !== 'systemd';
    await startsFirst(site, hasAgents);
    if (name === 'Marathon') await knowsItsApp(site);
    if (hasAgents) await triesNewMaster(site);
    await leavesWhatWorks(site, hasAgents);
    await changesAnOption(site);
    await removesToken(site, hasAgents);
    await goesBack(site, hasAgents);
    if (hasAgents) {
      await goesBackWithoutLaunch(site);
      await goesBackAfterInterruption(site);
      await keepsSecondDirectoryOut(site);
    } else {
      await keepsItsUnitsIdentity(site);
    }
    await followsUninstall(site, name);
  },
);

async function startsFirst(
  { init, run, start, copyAsPrinted, platform, view, home }: Site,
  hasAgents: boolean,
): Promise<void> {
  await init();
  await run(`echo ${BOB} >bob.token; echo ${BOB} bob destroy >>etcd/roles`);
  const nothing = await platform.installation();
  const plan = succeeded(await start('--dry-run'));
  expect(plan).toContain('it does not run');
  expect(plan).not.toMatch(/[\da-f]{64}/);
  expect(await platform.installation()).toBe(nothing);
  if (hasAgents) {
    const withoutFiles = failed(await start());
    expect(withoutFiles).toMatch(/was not launched.*It was removed again.*may lack/s);
    expect(await platform.installation()).toBe(nothing);
    succeeded(await copyAsPrinted(withoutFiles));
  }
  const output = succeeded(await start());
  expect(output).toContain(`Next: ${platform.program} drill run lose-majority --config ${home}/etcd\n`);
  expect(output).not.toContain('currently in preview');
  const { health, archive, warnings } = await view();
  expect([health.state, archive?.lastVerification?.problems]).toEqual(['healthy', []]);
  expect(warnings.some(({ code }) => code === 'backups-on-own-disk')).toBe(hasAgents);
}

async function leavesWhatWorks(
  { init, run, start, edit, copyAsPrinted, platform }: Site,
  hasAgents: boolean,
): Promise<void> {
  const before = [await platform.processes(), await platform.installation()];
  expect(succeeded(await start())).not.toMatch(/^\+ /m);

  const printed = await init('second');
  expect(failed(await start('', 'second'))).toMatch(/another order key.*--replace-service/s);
  if (hasAgents) expect(failed(await copyAsPrinted(printed))).toContain('keys of another cluster');

  edit({ role: 'other' });
  expect(failed(await start())).toContain('"role" cannot be changed from etcd-role to other');
  await run('printf "two\\nlines\\n" >etcd/password');
  edit({ role: undefined, 'etcd-password-file': 'password' });
  expect(failed(await start())).toContain('has several lines');
  edit({ 'etcd-password-file': undefined });
  expect([await platform.processes(), await platform.installation()]).toEqual(before);
}

async function changesAnOption({ start, edit, platform }: Site): Promise<void> {
  const before = await platform.processes();
  edit({ 'archive-keep-fulls': 17 });
  expect(succeeded(await start('--dry-run'))).toMatch(/keep.fulls: .* → 17\n/i);
  expect(await platform.processes()).toBe(before);
  expect(succeeded(await start())).not.toContain('backup now');
  expect(await platform.processes()).not.toBe(before);
}

async function removesToken(
  { attempt, run, start, copyAsPrinted, platform }: Site,
  hasAgents: boolean,
): Promise<void> {
  const asBob = `${platform.program} backup now --config etcd --token-file bob.token`;
  await run(`${asBob}; sed -i '/ bob /d' etcd/roles`);
  // One of the two agents has the standby.
  for (const agent of hasAgents ? ['a', 'b'] : []) {
    const refusal = failed(await start());
    expect(refusal).toContain('still apply: roles on');
    succeeded(await copyAsPrinted(refusal, agent));
  }
  // An agent's file has taken effect by now, but elsewhere `start` delivers it.
  expect(succeeded(await start())).toContain(hasAgents ? 'No restart of' : 'roles has changed');
  expect(failed(await attempt(asBob))).toContain('token is wrong');
}

/** No check can see that an agent lacks a new file, or that a port is taken. */
async function goesBack({ run, start, edit, view, master }: Site, hasAgents: boolean): Promise<void> {
  await run('echo secret >etcd/password; cp etcd/options.json good.json');
  edit({
    'archive-keep-fulls': 18,
    ...(hasAgents ? { 'etcd-password-file': 'password' } : { port: new URL(master()).port }),
  });
  expect(failed(await start())).toMatch(
    /has exited with [24].*former values were.*fulls: 17\n.*It runs with them again/is,
  );
  await run('cp good.json etcd/options.json');
  expect((await view()).health.state).toBe('healthy');
  expect(succeeded(await start())).not.toMatch(/Start or restart|To change it, edit/);
}

/** Marathon stores `uris` under another name. The later changes of tokens must still restart the schedulers. */
async function knowsItsApp({ start, edit }: Site): Promise<void> {
  edit({ id: '/another' }, 'etcd/marathon.json');
  expect(failed(await start())).toContain('the app /etcd-mesos-etcd already runs schedulers');

  edit({ id: '/etcd-mesos-etcd', uris: ['file:///etc/hostname'] }, 'etcd/marathon.json');
  expect(succeeded(await start())).toContain('fetch.0.uri: (not set) → file:///etc/hostname');
}

async function triesNewMaster({ start, edit, master, platform }: Site): Promise<void> {
  const before = await platform.installation();
  edit({ master: 'http://127.0.0.1:1' });
  expect(failed(await start())).toContain('the new master does not answer');
  expect(await platform.installation()).toBe(before);
  edit({ master: master() });
}

async function goesBackWithoutLaunch({ run, start, edit, view, platform, home }: Site): Promise<void> {
  const before = await platform.installation();
  edit({ 'archive-copy': `${home}/unmounted` });
  const output = failed(await start());
  expect(output).toMatch(/was not launched.*It runs with them again.*unmounted must exist on each agent/s);
  expect(output).not.toMatch(/stderr|may lack/);
  expect(await platform.installation()).toBe(before);
  expect((await view()).health.state).toBe('healthy');
  await run('cp good.json etcd/options.json');
}

async function goesBackAfterInterruption({
  run,
  attempt,
  start,
  edit,
  view,
  platform,
  home,
}: Site): Promise<void> {
  const before = await platform.installation();
  edit({ 'archive-copy': `${home}/unmounted` });
  await run(': >deaths');
  const command = `NODE_OPTIONS=--import=${KILLER} etcd-mesos start --config etcd ${platform.startFlags}`;
  while ((await platform.installation()) === before) expect((await attempt(command)).code).toBe(KILLED);

  expect(failed(await start())).toMatch(/was not launched.*former values were.*It runs with them again/s);
  expect(await platform.installation()).toBe(before);
  expect((await view()).health.state).toBe('healthy');
  await run('cp good.json etcd/options.json; test ! -e etcd/.former-values.json');
}

/** The members outlive their app. The directory `second` has the same name, and other keys. */
async function keepsSecondDirectoryOut({ run, start, edit, view, platform }: Site): Promise<void> {
  const before = await view();
  const giveAgents = (files: string): Promise<string> =>
    run(`for agent in a b; do ssh $agent "cd $PWD; cp ${files} /etc/etcd-mesos-etcd"; done`);
  const isKeptOut = async (cause: string): Promise<void> => {
    const output = failed(await start('', 'second'));
    expect(output, cause).toMatch(
      /has exited with 14.*It was removed again.*another cluster with this name/s,
    );
    expect(await platform.installation()).toBe('null');
  };
  edit({ 'cluster-size': 3 }, 'second/options.json');
  await run(platform.deleteApp ?? '');
  await isKeptOut('the agents have the first directory’s keys');

  // ZooKeeper would refuse another login by itself.
  await run('cp etcd/zk.auth second/');
  await giveAgents('second/order-key.pem second/archive.key second/roles');
  await isKeptOut('the members have the first directory’s key');

  await giveAgents('etcd/order-key.pem etcd/archive.key etcd/roles');
  succeeded(await start());
  const { framework, size, health } = await view();
  expect([framework.id, size, health.state]).toEqual([before.framework.id, 1, 'healthy']);
}

/** The backups are deleted, so that nothing but the note of the uninstall keeps a restart from creating a cluster. */
async function followsUninstall({ run, attempt, start, view, platform }: Site, name: string): Promise<void> {
  const before = await view();
  const output = await run(`${platform.program} uninstall --destroy-data --config etcd`);
  if (name === 'Marathon') {
    expect(output).toContain('delete its Marathon app');
    expect(output).toMatch(/etcd-mesos remove-keys --config \S*etcd --marathon URL/);
    const status = await attempt('etcd-mesos status --json --config etcd');
    expect(status.output).toMatch(/"uninstall": \{[^}]*"done": true/);
  }
  await run(`find ${before.archive?.place} -mindepth 1 -delete`);
  if (name === 'systemd') {
    await run('systemctl start etcd-mesos-etcd');
    await until('the scheduler to remember', RESTART_MS_MAX, async () => (await view()).uninstall?.done);
  }

  expect(succeeded(await start('--dry-run'))).toContain('its cluster is uninstalled');
  succeeded(await start());
  const { cluster, health, uninstall } = await view();
  expect([cluster === before.cluster, health.state, uninstall]).toEqual([false, 'healthy', null]);
}

async function keepsItsUnitsIdentity({ run, start, view }: Site): Promise<void> {
  const before = await view();
  await run('cat second/order-key.pem >/etc/etcd-mesos-etcd/order-key.pem');
  expect(failed(await start('', 'second'))).toContain('another order key');
  await run('systemctl restart etcd-mesos-etcd');
  await until('the scheduler’s exit', RESTART_MS_MAX, async () => {
    const shown = await run('systemctl show --property=ExecMainStatus,ActiveState etcd-mesos-etcd');
    return shown.includes('ExecMainStatus=14') && shown.includes('ActiveState=failed');
  });

  // Only the state is left of the first directory's service.
  await run('rm -r /etc/etcd-mesos-etcd');
  expect(failed(await start('', 'second'))).toMatch(/has exited with 14.*rejected this scheduler’s/s);
  succeeded(await start());
  expect((await view()).framework.id).toBe(before.framework.id);
}
