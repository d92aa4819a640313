import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';
import { startScheduler } from '../e2e/scheduler-process.ts';
import { smallAgents } from '../e2e/small-agents.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacks } from '../needs.ts';
import { until } from '../wait.ts';

test.skipIf(lacks('etcd', 'setpriv')).for([
  ['persistent', 'mesos'],
  ['persistent', 'docker'],
  ['sandbox', 'mesos'],
])(
  'a cluster forms on agents that cannot run images: --storage %s --containerizer %s',
  async ([storage, containerizer]) => {
    await using cleanups = new AsyncDisposableStack();
    const directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-fallback-'));
    cleanups.defer(() => rm(directory, { recursive: true, force: true }));
    const mesos = await startMesos({
      directory: path.join(directory, 'mesos'),
      agents: smallAgents(['a.example', 'b.example', 'c.example']),
    });
    cleanups.defer(() => mesos.close());
    const args = [
      ...[
        '--cpus=0.2',
        '--mem=256',
        '--disk=1024',
        '--artifact=checkout',
        '--artifact-image=etcd-mesos:none',
      ],
      ...[`--storage=${storage}`, `--containerizer=${containerizer}`],
    ];
    const scheduler = startScheduler({ masterUrl: mesos.masterUrl, directory, args });
    cleanups.defer(() => scheduler.kill());

    await until(
      'three healthy voters',
      120_000,
      async () => (await scheduler.view()).health.healthyVoters === 3,
    );
    const reasons = (await scheduler.view()).warnings.filter(({ code }) => code === 'image-not-used');
    expect(reasons).toHaveLength(3);
    for (const { message } of reasons) expect(message).toMatch(/could not start the image: .*container/i);
  },
);
