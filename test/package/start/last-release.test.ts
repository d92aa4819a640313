import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { EXAMPLE_DOWNLOADS } from '../../../scripts/package/universe-files.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { LAST_RELEASE, releasedProgram } from '../../compatibility/released-program.ts';
import { type MarathonApp, renderApp } from '../cosmos.ts';
import { awaitMembers, startTestDcos } from './test-dcos.ts';

const OPTIONS = {
  service: { tls: 'required', api_roles_secret: 'roles' },
  scheduler: { order_key_secret: 'order-key' },
};

test('the closed app of the last release takes the new image, and then the new package, and keeps its members', async (context) => {
  const root = dirname(dirname(await releasedProgram(context, LAST_RELEASE)));
  const released = (await import(
    join(root, 'scripts/package/render.ts')
  )) as typeof import('../../../scripts/package/render.ts');
  const dcos = await startTestDcos(context);
  await dcos.addSecrets({
    roles: `${'0123abcd'.repeat(8)} admin destroy\n`,
    'order-key': createOrderKey().pem,
  });
  const image = 'registry.example/etcd-mesos:released';
  await dcos.addImage(image, root);
  const deploy = async (app: MarathonApp) => {
    const { build, cluster, members, tls } = await awaitMembers(await dcos.deploy(app));
    return { build, kept: [cluster, members.map(({ task }) => task), tls?.authorities] };
  };

  const before = await deploy(released.render(OPTIONS, { ...EXAMPLE_DOWNLOADS, image }));
  for (const app of [released.render(OPTIONS, EXAMPLE_DOWNLOADS), renderApp(OPTIONS)]) {
    const after = await deploy(app);
    expect(after.build).not.toBe(before.build);
    expect(after.kept).toEqual(before.kept);
  }
});
