import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, type TestContext, test } from 'vitest';
import { SECRETS_SCRIPT } from '../../../scripts/package/kubernetes-files.ts';
import type { KeyValueFields } from '../../../src/etcd/messages.ts';
import { readClusterKeys } from '../../../src/runtime/kubernetes/cluster-keys.ts';
import { type ClaimRequest, claimPrefix } from '../../../src/runtime/kubernetes/prefix-claim.ts';
import { lacks } from '../../needs.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';

const RED = { ca: 'ca-red', serviceAccount: 'account-red', encryption: 'key-red' };
const BLUE = { ca: 'ca-blue', serviceAccount: 'account-blue', encryption: 'key-blue' };

function createEtcd(initial: Readonly<Record<string, string>> = {}) {
  const entries = new Map<string, KeyValueFields>();
  let revision = 0n;
  const put = (key: Uint8Array, value: Uint8Array): void => {
    revision += 1n;
    entries.set(String(key), {
      key,
      value,
      modRevision: revision,
      createRevision: 1n,
      version: 1n,
      lease: 0n,
    });
  };
  for (const [key, value] of Object.entries(initial)) put(Buffer.from(key), Buffer.from(value));

  const client: Parameters<typeof claimPrefix>[0] = {
    get: (keys) => Promise.resolve(keys.flatMap((key) => entries.get(String(key)) ?? [])),
    writeIf: (writes) => {
      const outcomes = writes.map(({ key, ifModRevision, put: wanted }) => {
        const found = entries.get(String(key)) ?? null;
        if ((found?.modRevision ?? 0n) !== ifModRevision || wanted === null) return found;
        put(key, wanted.value);
        return 'written' as const;
      });
      return Promise.resolve({ revision, outcomes });
    },
  };
  return {
    revision: () => revision,
    claim: (keys: ClaimRequest['keys'], more: Partial<ClaimRequest> = {}) =>
      claimPrefix(client, { prefix: '/registry', keys, takeOver: '', ...more }),
  };
}

test('of two Kubernetes that start at once, one gets the prefix, and its copies write nothing more', async () => {
  const etcd = createEtcd();
  const results = await Promise.allSettled([etcd.claim(RED), etcd.claim(RED), etcd.claim(BLUE)]);

  const won = { value: { ...RED, hasFirstNode: true } };
  expect(results).toMatchObject([won, won, { reason: { code: 'prefix-taken' } }]);
  expect(etcd.revision()).toBe(1n);
});

test('another prefix is free, but another spelling is not', async () => {
  const etcd = createEtcd();
  await etcd.claim(RED);

  await expect(etcd.claim(BLUE, { prefix: '/registry2' })).resolves.toMatchObject(BLUE);
  await expect(etcd.claim(BLUE, { prefix: 'registry/' })).rejects.toMatchObject({ code: 'prefix-taken' });
});

test('the ID in the refusal takes over that claim, and no later one', async () => {
  const etcd = createEtcd();
  await etcd.claim(RED);
  await expect(etcd.claim(BLUE)).rejects.toMatchObject({
    hint: expect.stringContaining('"ca-red"') as string,
  });

  await etcd.claim(BLUE, { takeOver: 'ca-red' });
  await expect(etcd.claim(BLUE)).resolves.toMatchObject(BLUE);
  await expect(etcd.claim(RED, { takeOver: 'ca-red' })).rejects.toMatchObject({ code: 'prefix-taken' });
});

test('the CA and the key for service accounts can be replaced one after the other', async () => {
  const etcd = createEtcd();
  await etcd.claim(RED);

  await etcd.claim({ ...RED, ca: 'new' });
  await expect(etcd.claim({ ...RED, ca: 'new', serviceAccount: 'new' })).resolves.toMatchObject({
    ca: 'new',
  });
});

test.for([null, 'another'])('once Secrets are encrypted, the key %s is refused', async (encryption) => {
  const etcd = createEtcd();
  await etcd.claim({ ...RED, encryption: null });
  await etcd.claim(RED);

  await expect(etcd.claim({ ...RED, encryption })).rejects.toMatchObject({ code: 'other-encryption-key' });
  await expect(etcd.claim({ ...RED, encryption }, { takeOver: 'key-red' })).resolves.toMatchObject({
    encryption,
  });
});

test('a claim that cannot be read is not replaced', async () => {
  const etcd = createEtcd({ '/registry/etcd-mesos-claim': '{' });
  await expect(etcd.claim(RED)).rejects.toMatchObject({ code: 'prefix-taken' });
});

describe.skipIf(lacks('openssl', 'bash'))('with real keys', () => {
  const makeSecrets = (context: TestContext): string => {
    const directory = join(temporaryDirectory(context), 'secrets');
    execFileSync(SECRETS_SCRIPT, [directory]);
    return directory;
  };

  test.for([
    ['protobuf', (pem: string) => `k8s\0\n\x0f${pem}\x1a`],
    ['JSON', (pem: string) => JSON.stringify({ data: { 'ca.crt': pem } })],
  ] as const)(
    'state in %s without a claim belongs to the key of its CA, and gets no first node',
    async ([, encode], context) => {
      const [own, other] = [makeSecrets(context), makeSecrets(context)];
      const etcd = createEtcd({
        '/registry/namespaces/kube-system': '',
        '/registry/configmaps/kube-system/kube-root-ca.crt': encode(
          readFileSync(join(own, 'ca.crt'), 'utf8'),
        ),
      });
      await expect(etcd.claim(await readClusterKeys(other, null))).rejects.toMatchObject({
        code: 'prefix-taken',
      });

      const renewal = ['req', '-x509', '-key', 'ca.key', '-subj', '/CN=renewed', '-out', 'ca.crt'];
      execFileSync('openssl', renewal, { cwd: own });
      for (const _start of [1, 2])
        await expect(etcd.claim(await readClusterKeys(own, null))).resolves.toMatchObject({
          hasFirstNode: false,
        });
    },
  );

  test('a file that holds no key is named', async (context) => {
    const secrets = makeSecrets(context);
    copyFileSync(join(secrets, 'etcd.token'), join(secrets, 'ca.key'));
    await expect(readClusterKeys(secrets, null)).rejects.toThrow(/ca.key does not hold a key/);
  });
});
