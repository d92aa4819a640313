import { expect, test } from 'vitest';
import { partsOf } from '../../src/backup/store/store-port.ts';
import { readAuthState } from '../../src/etcd/auth-calls.ts';
import { EtcdError } from '../../src/etcd/port.ts';

test.for(['3.4.0', null])(
  'AuthStatus, on which etcd 3.4 panics, is not sent to a cluster of version %s',
  async (version) => {
    const paths: string[] = [];
    const call = ({ path }: { path: string }): Promise<never> => {
      paths.push(path);
      return Promise.reject(new EtcdError('wrong-password', 'authentication failed'));
    };
    const body = partsOf(Buffer.from('etcd_debugging_auth_revision 1.234567e+06\n'));
    const transport = { request: async () => ({ status: 200, headers: {}, body }) };
    const state = await readAuthState(
      { call, transport, url: 'http://member:2379' },
      version,
      AbortSignal.timeout(1000),
    );
    expect(state).toEqual(version === null ? null : { isEnabled: true, revision: 1_234_567n });
    expect(paths).not.toContain('/etcdserverpb.Auth/AuthStatus');
  },
);
