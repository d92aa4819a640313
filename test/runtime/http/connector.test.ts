import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createKeyPair } from '../../../src/protocol/api/tls.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { keyPem, publicKeyText, selfSignedCertificate } from '../../../src/protocol/tls/self-signed.ts';
import { createConnector } from '../../../src/runtime/http/connector.ts';
import { never } from '../../backup/sample-log.ts';

const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const OWN = publicKeyText(createPublicKey(privateKey));
const OTHER = createKeyPair().publicKey;
const IDLE = {
  ...{ protocol: 2, build: '', cluster: '', slot: 'etcd-0', seat: '', task: '', sequence: 1, phase: 'idle' },
  ...{ problem: null, dataProblem: null, identity: null, floor: null, etcd: null, probe: null },
  ...{ fence: { epoch: 0, generation: 0 }, warnings: [] },
};

/** Asks a server without a pin. The server shows these keys in its answers. */
async function firstContact(...shown: (string | null)[]): Promise<string | undefined> {
  const server = createServer(
    { key: keyPem(privateKey), cert: selfSignedCertificate(privateKey) },
    (_, response) => {
      const publicKey = shown.shift();
      response.end(
        JSON.stringify({ ...IDLE, ...(publicKey && { tls: { publicKey, stored: null, running: null } }) }),
      );
    },
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { key } = createOrderKey();
  const { members, close } = createConnector({ orderKey: () => key });
  onTestFinished(async () => {
    await close();
    server.close();
  });
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return (await members.status(url, null, never)).tls?.publicKey;
}

test('at first contact, a closed member must hold the key that it shows', async () => {
  expect(await firstContact(OWN, OWN)).toBe(OWN);
  await expect(firstContact(OTHER, OTHER)).rejects.toMatchObject({ code: 'unreachable' });
  await expect(firstContact(OWN, OTHER)).rejects.toMatchObject({ code: 'malformed' });
  await expect(firstContact(null)).rejects.toMatchObject({ code: 'malformed' });
});
