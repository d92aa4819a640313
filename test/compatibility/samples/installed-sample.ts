import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { startMesos } from '../../mesos-under-test.ts';
import { bootSystemd } from '../../start/hosts.ts';
import { freePorts } from '../../wait.ts';
import type { Witness } from './sample.ts';
import { writeOrderKey } from './scheduler-samples.ts';
import { TEST_KEY, type Workshop } from './workshop.ts';

/** The directories that `init` writes for each platform, and what `start` installs under systemd. */
export async function writeInstalled(shop: Workshop): Promise<Omit<Witness, 'commit'>> {
  const agents = [{ hostname: 'agent-1', cpus: 4, memMb: 8192, diskMb: 16_384 }];
  const mesos = await startMesos({ directory: shop.path('mesos'), agents }, shop.env);
  shop.context.onTestFinished(mesos.close);

  const [port] = await freePorts(1);
  const inBucket = { archive: 's3://bucket/sample', 'archive-s3-endpoint': 'https://s3.example.com:9000' };
  const typed = {
    systemd: {
      ...{
        master: mesos.masterUrl,
        archive: '/mnt/archive',
        'archive-copy': '/mnt/far-away',
        'cluster-size': '1',
      },
      ...{
        listen: '127.0.0.1',
        port: String(port),
        artifact: 'checkout',
        user: 'root',
        mem: '768MiB',
        cpus: '0.5',
      },
    },
    marathon: {
      ...inBucket,
      master: 'zk://zk.example.com:2181/mesos',
      'artifact-image': 'example.com/etcd-mesos:sample',
    },
    dcos: { ...inBucket, 'cluster-size': '5' },
  };
  const keys = [
    `--archive-key-file=${shop.write('keys/archive.key', TEST_KEY)}`,
    `--order-key-file=${writeOrderKey(shop)}`,
  ];

  for (const [platform, options] of Object.entries(typed)) {
    const flags = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    const sizes = platform === 'systemd' ? '--data-size=64MiB' : '--client=kubernetes';
    await shop.run(
      'init',
      `--config=${platform}`,
      `--run-with=${platform}`,
      '--no-check',
      sizes,
      ...keys,
      ...flags,
    );
  }

  const host = await bootSystemd(shop.context, shop.home);
  const start = [...host.enter(), ...shop.program, 'start', `--config=${shop.path('systemd')}`];
  await promisify(execFile)('env', start, { env: shop.env });

  for (const platform of Object.keys(typed)) shop.keep(platform);
  for (const service of ['etcd-mesos-etcd', 'etcd-proxy-etcd']) {
    shop.keep(`etc/${service}`, host.pathOf(`/etc/${service}`));
    shop.keep(`etc/${service}.service`, host.pathOf(`/etc/systemd/system/${service}.service`));
  }
  return { moments: [], typed };
}
