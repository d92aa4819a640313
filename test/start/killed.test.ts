import { expect, test } from 'vitest';
import { PLATFORMS } from './platforms.ts';
import { KILLED, KILLER, openSite, type Site, succeeded } from './site.ts';

/** Cosmos keeps a service's options in this label as Base64, and they name the master too. */
const ENCODED_OPTIONS = /(?<="DCOS_PACKAGE_OPTIONS": ")[^"]*/g;

test.for(PLATFORMS)(
  'start ends in the same state if it is killed after each step, under $name',
  async ({ open }, context) => {
    const site = await openSite(context, open);
    const printed = await site.init();
    await site.run('cp -a etcd original');
    const announced: string[][] = [];
    const undisturbed = await threeStarts(site, printed, async (flags) => {
      announced.push(succeeded(await site.start(flags)).match(/^\+ (?!.*backup now).*/gm) ?? []);
    });

    await site.loseSite();
    await site.run(
      'find "$(jq -r .archive etcd/options.json)" -mindepth 1 -delete; chown root "$(jq -r .archive etcd/options.json)"; rm -r etcd; cp -a original etcd',
    );
    for (const file of ['etcd/options.json', 'etcd/proxy/proxy.json'])
      site.edit({ master: site.master() }, file);
    const disturbed = await threeStarts(site, printed, async (flags) => {
      await site.run(': >deaths');
      const command = `NODE_OPTIONS=--import=${KILLER} etcd-mesos start --verbose --config etcd ${site.platform.startFlags} ${flags}`;
      let result = await site.attempt(command);
      while (result.code === KILLED) result = await site.attempt(command);
      succeeded(result);
      const deaths = await site.run('cat deaths');
      for (const step of announced.shift() ?? []) expect(deaths).toContain(step);
    });
    expect(disturbed).toEqual(undisturbed);
  },
);

/** Returns the state after a first start, a change and a restore. */
async function threeStarts(
  site: Site,
  printed: string,
  start: (flags: string) => Promise<void>,
): Promise<readonly object[]> {
  const states: object[] = [];
  const startAndNote = async (flags = ''): Promise<void> => {
    succeeded(await site.copyAsPrinted(printed));
    await start(flags);
    const { health, epoch, scheduler, archive, warnings } = await site.view();
    const files =
      (await site.platform.installation()) + (await site.run('jq -S . etcd/*.json etcd/proxy/*.json'));
    expect(warnings.map(({ code }) => code)).not.toContain('start-option-left');
    expect(archive?.lastVerification?.problems).toEqual([]);
    states.push({
      files: files.replaceAll(ENCODED_OPTIONS, atob).replaceAll(site.master(), 'MASTER'),
      running: scheduler.files,
      health: health.state,
      epoch: epoch?.number,
    });
  };
  await startAndNote();
  await site.run('echo 0123456789abcdef0123 bob read >>etcd/roles');
  site.edit({ 'archive-keep-fulls': 17 });
  site.edit({ 'max-connections': 500 }, 'etcd/proxy/proxy.json');
  await startAndNote();
  await site.loseSite();
  // life.test.ts has the watching under systemd, where this test is long enough.
  const hurry = 'reboot' in site.platform ? '--take-over-epoch 1' : '';
  await startAndNote(`--master ${site.master()} --bootstrap=restore --yes ${hurry}`);
  return states;
}
