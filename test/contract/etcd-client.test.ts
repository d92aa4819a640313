import { describe } from 'vitest';
import { startModelCluster } from '../real-etcd/plain-cluster.ts';
import { etcdClientContract } from './etcd-client.ts';

// test/real-etcd/client.test.ts runs the same tests against the installed etcd versions.
describe('the etcd model', () => etcdClientContract(startModelCluster));
