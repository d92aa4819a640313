import type { TestContext } from 'vitest';
import { defaultsOf } from '../../src/runtime/dcos/package-template.ts';
import { universeSchema } from './universe-data.ts';

/** Returns every option of an old revision with its default, as the DC/OS web interface would export it. */
export function oldDefaults(context: TestContext, revision: number): object {
  return defaultsOf(universeSchema(context, `config-${revision}.json`));
}

/** The settings in marathon.json of mesosphere/etcd-mesos that are also package options, with ZooKeeper on DC/OS. */
export const EXAMPLE_OF_2015 = {
  etcd: {
    'framework-name': 'etcd',
    cpus: 0.2,
    mem: 128,
    'cluster-size': 3,
    zk: 'zk://master.mesos:2181/etcd-mesos',
    'logging-verbosity': 1,
    'auto-reseed': true,
    'reseed-timeout': 240,
    'disk-limit': 4096,
    'cpu-limit': 1,
    'mem-limit': 2048,
  },
};
