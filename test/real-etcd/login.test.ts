import { describe, expect, onTestFinished, test } from 'vitest';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { createLogin } from '../../src/etcd/login.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { never } from '../backup/sample-log.ts';
import { clock, until } from '../wait.ts';
import { etcdBinaries } from './binaries.ts';
import { awaitLeader, startPlainCluster } from './plain-cluster.ts';
import { disableAuthentication, enableAuthentication, ROOT, reenableAuthentication } from './users.ts';

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s',
  ([, binary]) => {
    test('a client with root’s password works while authentication is switched on and off', async () => {
      const cluster = await startPlainCluster(binary, 1);
      onTestFinished(() => cluster.close());
      await awaitLeader(cluster);
      const url = cluster.members[0]?.clientUrl ?? '';
      let password = 'wrong';
      const endpoint = { url, login: createLogin(() => ({ password, voterUrl: null }), clock) };
      const http = createHttpTransport();
      const [client, streams] = [
        createEtcdClient(endpoint, clock),
        createStreamClient(endpoint, clock, http),
      ];
      onTestFinished(async () => {
        client.close();
        streams.close();
        await http.close();
      });
      const expectRoot = async (isEnabled: boolean): Promise<void> => {
        // Logins pause for a second, so a call may fail just after a switch.
        const first = await until('a watch', 10_000, async () => {
          for await (const response of streams.watchAll(1n, never)) return !response.cancelled && response;
          return null;
        });
        expect(first.created).toBe(true);
        await client.defragment(never);
        expect(await client.confirmQuorum(never)).toEqual({ needsUser: false });
        expect(await until('the state', 10_000, () => streams.authState(never))).toMatchObject({ isEnabled });
      };

      await expectRoot(false);
      await enableAuthentication(url);
      expect(await client.confirmQuorum(never)).toEqual({ needsUser: true });
      await expect(client.defragment(never)).rejects.toMatchObject({ code: 'needs-user' });
      password = ROOT.password;
      await expectRoot(true);
      await disableAuthentication(url);
      await expectRoot(false);
      await reenableAuthentication(url);
      await expectRoot(true);
    });
  },
);
