import { expect, test } from 'vitest';
import { PLATFORMS } from './platforms.ts';
import { failed, openSite, succeeded } from './site.ts';

test.for(PLATFORMS)(
  'a restore replaces a lost order key only when its plan is carried out, under $name',
  async ({ name, open }, context) => {
    const { init, run, start, copyAsPrinted, loseSite, master, view } = await openSite(context, open);
    const hasAgents = name !== 'systemd';
    const restore = (): string =>
      `--master ${master()} --bootstrap=restore --restore-with-new-ca --take-over-epoch 1 --yes`;
    succeeded(await copyAsPrinted(await init()));
    succeeded(await start());
    const before = await view();

    await run('rm etcd/order-key.pem');
    expect(failed(await start(restore()))).toContain('another order key');

    await loseSite();
    if (hasAgents) await run('for agent in a b; do ssh $agent "rm -r /etc/etcd-mesos-etcd"; done');
    expect(succeeded(await start(`${restore()} --dry-run`))).toMatch(/would write \S+\/etcd\/order-key.pem/);
    expect(await run('ls etcd')).not.toContain('order-key.pem');

    // The agents can get the key only once it is written.
    if (hasAgents) succeeded(await copyAsPrinted(failed(await start(restore()))));
    succeeded(await start(restore()));
    const { cluster, epoch, health } = await view();
    expect([cluster, epoch?.number, health.state]).toEqual([before.cluster, 2, 'healthy']);
  },
);
