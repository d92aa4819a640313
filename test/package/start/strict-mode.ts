import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'vitest';
import type { Certificates } from '../../runtime/certificates.ts';
import { startSecureMaster } from '../../runtime/secure-master.ts';
import type { TestDcos } from './test-dcos.ts';

/**
 * Starts a login service and stores the account `etcd-principal` in the secret `etcd/principal`. Returns the URL of
 * an HTTPS proxy for the master, which rejects requests that have no token.
 */
export async function startStrictMode(
  context: TestContext,
  dcos: TestDcos,
  certificates: Certificates,
): Promise<string> {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const login = await startSecureMaster(certificates, privateKey);
  context.onTestFinished(async () => await login.close());
  const account = {
    uid: 'etcd-principal',
    private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    login_endpoint: login.loginUrl,
  };
  await dcos.addSecrets({ 'etcd/principal': JSON.stringify(account) });

  const proxy = createServer(
    { key: certificates.key, cert: certificates.certificate },
    (incoming, outgoing) => {
      const { authorization = '', ...headers } = incoming.headers;
      if (!authorization.startsWith('token=')) {
        outgoing.writeHead(401).end();
        return;
      }
      const forwarded = request(dcos.mesos.masterUrl, {
        path: incoming.url,
        method: incoming.method,
        headers,
      });
      forwarded.on('response', (response) =>
        response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
      );
      forwarded.on('error', () => outgoing.destroy());
      incoming.pipe(forwarded);
    },
  );
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => proxy.close().closeAllConnections());
  return `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}
