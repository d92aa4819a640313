import { randomUUID, X509Certificate } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import { ORDER_LENGTH_MAX } from '../../src/protocol/orders.ts';
import {
  type Authorities,
  type CertificateRequest,
  serialOf,
  validityOf,
} from '../../src/protocol/tls/authority.ts';
import { authorityKeysIn, keyFilesIn } from '../../src/runtime/state/authority-keys.ts';
import { createAuthorities } from '../../src/runtime/tls/authorities.ts';
import { readGivenAuthority } from '../../src/runtime/tls/given-authority.ts';
import { runCli } from '../cli/run-cli.ts';
import { lacks } from '../needs.ts';
import { silentLogger } from '../silent-logger.ts';
import { CA, CLIENT, ecOf, makePki, openssl, type PkiFiles, textOf, withChain } from '../tls/company-pki.ts';
import { clock } from '../wait.ts';

describe.skipIf(lacks('openssl'))('the operator’s own CA', () => {
  const directory = mkdtempSync(join(tmpdir(), 'own-ca-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  const P256 = ecOf('prime256v1');
  const made = new Map<string, PkiFiles>();
  const pki = (name: string, wanted?: Parameters<typeof makePki>[2]): PkiFiles =>
    made.get(name) ?? (made.set(name, makePki(directory, name, wanted)).get(name) as PkiFiles);
  const root = () => pki('root');
  const ours = () => pki('ours', { by: root() });
  const fileWith = (content: string | Buffer): string => {
    const file = join(directory, randomUUID());
    writeFileSync(file, content);
    return file;
  };
  const read = (certificate: string, key: string | null) =>
    readGivenAuthority({ tlsCaCertificateFile: certificate, tlsCaKeyFile: key });
  const schedulerWith = async (
    files: Pick<PkiFiles, 'certificate' | 'key'> | null,
    state = join(directory, randomUUID()),
  ) => {
    const keys = authorityKeysIn(keyFilesIn(state), [], silentLogger);
    return createAuthorities(keys, clock, undefined, files && (await read(files.certificate, files.key)));
  };
  const sign = async (
    authorities: Authorities,
    authority: string,
    more: Partial<CertificateRequest> = {},
  ) => {
    const request = {
      authority,
      use: 'server',
      commonName: 'a',
      hosts: ['localhost'],
      serial: serialOf(randomUUID()),
    } as const;
    const { publicKey } = createKeyPair();
    return await authorities.sign({ ...request, publicKey, ...validityOf(clock.wallMs(), 600_000), ...more });
  };
  /** The chain comes from the certificate's own file, as in a handshake. */
  const verifies = (trusted: string, certificate: string): boolean => {
    const file = fileWith(certificate);
    try {
      return openssl(
        directory,
        `verify -x509_strict -no-CApath -CAfile ${fileWith(trusted)} -untrusted ${file} ${file}`,
      ).includes('OK');
    } catch {
      return false;
    }
  };

  test.for([
    ['an RSA intermediate', ours],
    ['a P-384 intermediate', () => pki('p384', { by: root(), key: ecOf('secp384r1') })],
    ['a P-521 intermediate', () => pki('p521', { by: root(), key: ecOf('secp521r1') })],
    ['an RSA root', root],
  ] as const)(
    'signs as %s what OpenSSL accepts under ca.pem, and under the company’s root',
    async ([, files]) => {
      const authorities = await schedulerWith(files());
      const { id, certificate, isGiven, notAfterMs } = await authorities.create(null);
      expect([isGiven, notAfterMs]).toEqual([
        true,
        new X509Certificate(textOf(files().certificate)).validToDate.getTime(),
      ]);
      for (const use of ['server', 'client'] as const) {
        const issued = await sign(authorities, id, { use });
        expect([verifies(certificate, issued), verifies(textOf(root().certificate), issued)]).toEqual([
          true,
          true,
        ]);
      }
      const list = fileWith(Buffer.from(await authorities.revocationList(id, ['4a']), 'base64'));
      expect(
        openssl(directory, `crl -inform der -text -in ${list} -CAfile ${fileWith(certificate)}`),
      ).toContain('4A');
    },
  );

  test('is trusted without its root and its siblings, even if the file has them', async () => {
    const sibling = pki('sibling', { by: root(), key: P256 });
    const stranger = textOf(
      pki('stranger', { by: sibling, key: P256, extensions: CLIENT }).certificate,
      sibling.certificate,
    );
    const bundle = fileWith(textOf(root().certificate, sibling.certificate, ours().certificate));
    const { certificate } = await (await schedulerWith({ ...ours(), certificate: bundle })).create(null);
    expect([verifies(textOf(root().certificate), stranger), verifies(certificate, stranger)]).toEqual([
      true,
      false,
    ]);
  });

  test('is vouched for by the CA before it during a rotation, and vouches for the next', async () => {
    const state = join(directory, randomUUID());
    let before = await (await schedulerWith(null, state)).create(null);
    for (const files of [ours(), pki('next', { by: root(), key: P256 }), null]) {
      const authorities = await schedulerWith(files, state);
      await authorities.load(before.id);
      const next = await authorities.create(before.id);
      const during = await sign(authorities, next.id, { isInRotation: true });
      expect([verifies(before.certificate, during), verifies(next.certificate, during)]).toEqual([
        true,
        true,
      ]);
      expect(verifies(textOf(root().certificate), await sign(authorities, next.id))).toBe(files !== null);
      before = next;
    }
  });

  test('outlasts its option, and its lost key comes back from the option', async () => {
    const state = join(directory, randomUUID());
    const { id, certificate } = await (await schedulerWith(ours(), state)).create(null);
    rmSync(state, { recursive: true });
    await (await schedulerWith(ours(), state)).load(id);
    const forgetful = await schedulerWith(null, state);
    await forgetful.load(id);
    expect(forgetful.held()).toMatchObject([{ id, isGiven: true }]);
    expect(verifies(certificate, await sign(forgetful, id))).toBe(true);
  });

  test('leads to the root through two intermediates, and leaves room in an order for all revocations', async () => {
    const policy = pki('policy', {
      by: root(),
      key: 'rsa:4096',
      extensions: [...CA, `nsComment=${'x'.repeat(1200)}`],
    });
    const issuing = pki('issuing', { by: policy, extensions: [...CA, `nsComment=${'x'.repeat(1100)}`] });
    const authorities = await schedulerWith({
      ...issuing,
      certificate: fileWith(textOf(policy.certificate, issuing.certificate)),
    });
    const { id, certificate } = await authorities.create(null);
    const [server, client, peer] = await Promise.all(
      (['server', 'client', 'peer'] as const).map((use) => sign(authorities, id, { use })),
    );
    expect(verifies(textOf(root().certificate), server ?? '')).toBe(true);
    const revoked = Array.from({ length: 1024 }, () => serialOf(randomUUID()));
    const order = [
      server,
      client,
      peer,
      Array(3).fill(certificate),
      revoked,
      await authorities.revocationList(id, revoked),
    ];
    expect(JSON.stringify(order).length).toBeLessThan(ORDER_LENGTH_MAX - 2000);
  });

  describe('when it is renewed', () => {
    const renewed = () =>
      pki('renewed', { by: root(), renews: ours(), untilMs: Date.now() + 900 * 86_400_000 });
    const endOf = ({ certificate }: PkiFiles): number =>
      new X509Certificate(textOf(certificate)).validToDate.getTime();
    /** Creates the CA from the first files, and restarts with each of the others. */
    const restartedWith = async (first: PkiFiles, ...others: readonly (PkiFiles | null)[]) => {
      const state = join(directory, randomUUID());
      const standby = await schedulerWith(first, state);
      const before = await standby.create(null);
      let active = standby;
      for (const files of others) {
        active = await schedulerWith(files, state);
        await active.load(before.id);
        await active.renew?.();
      }
      return { before, active, standby, after: active.held()[0] ?? expect.fail('no CA') };
    };

    test('is stored, stays compatible in both directions, and reaches a standby', async () => {
      const { before, after, active, standby } = await restartedWith(ours(), renewed(), null);
      expect(after.notAfterMs).toBe(endOf(renewed()));
      expect(verifies(after.certificate, await sign(standby, before.id))).toBe(true);
      expect(verifies(before.certificate, await sign(active, before.id))).toBe(true);
      await standby.load(before.id);
      expect(standby.held()).toEqual([after]);
    });

    test('is found behind the old certificate, and is not undone by the old file', async () => {
      const { after } = await restartedWith(ours(), withChain(ours(), renewed()), withChain(ours(), root()));
      expect(after.notAfterMs).toBe(endOf(renewed()));
    });

    test.for([
      { commonName: 'other' },
      { keyId: 'other' },
      { extensions: [...CA, 'extendedKeyUsage=serverAuth'] },
    ])('is not used with %j', async (change) => {
      const files = pki(randomUUID(), { by: root(), renews: ours(), untilMs: endOf(renewed()), ...change });
      const { before, after } = await restartedWith(ours(), files);
      expect(after).toEqual(before);
    });

    test('takes a corrected chain for good, and keeps its ca.pem', async () => {
      const middle = pki('middle', { by: root(), key: P256, extensions: CA });
      const low = pki('low', { by: middle, key: P256 });
      const { before, after, active, standby } = await restartedWith(low, withChain(low, middle), low);
      expect(verifies(textOf(root().certificate), await sign(standby, before.id))).toBe(false);
      expect(verifies(textOf(root().certificate), await sign(active, before.id))).toBe(true);
      expect(after.certificate).toBe(before.certificate);
    });
  });

  test('is not used by a rehearsal', async () => {
    const files = { tlsCaCertificateFile: ours().certificate, tlsCaKeyFile: ours().key };
    expect(await readGivenAuthority({ ...files, rehearseInto: directory })).toBeNull();
  });

  test('is read as people save it', async () => {
    const ec = pki('ec', { by: root(), key: P256 });
    for (const { certificate, key } of [ours(), ec]) {
      const both = textOf(key, certificate);
      const traditional = openssl(directory, `pkey -traditional -in ${key}`);
      const pkcs12 = join(directory, randomUUID());
      openssl(directory, `pkcs12 -export -passout pass: -in ${certificate} -inkey ${key} -out ${pkcs12}`);
      const forms = [
        both,
        openssl(directory, 'ecparam -name prime256v1') +
          traditional +
          textOf(root().certificate, certificate),
        openssl(directory, `pkcs12 -nodes -passin pass: -in ${pkcs12}`),
        Buffer.from(`\uFEFF${both.replaceAll('\n', '\r\n')}`, 'utf16le'),
        both.replaceAll('\n', ' \n    '),
        both.replaceAll('\n', ' '),
      ];
      const { id } = (await read(certificate, key)) ?? {};
      for (const form of forms) expect(await read(fileWith(form), null)).toMatchObject({ id, problem: null });
    }
  });

  const below = (name: string, wanted: Parameters<typeof makePki>[2]) => () =>
    pki(name, { by: root(), key: P256, ...wanted });
  const withKey = (line: string) => () => ({
    ...ours(),
    key: fileWith(openssl(directory, `${line} -in ${ours().key}`)),
  });
  const pkcs7 = (): string => openssl(directory, `crl2pkcs7 -nocrl -certfile ${ours().certificate}`);
  const der = (): Buffer => new X509Certificate(textOf(ours().certificate)).raw;

  test.for([
    ['lacks keyCertSign', below('no-signer', { extensions: [CA[0] ?? '', 'keyUsage=digitalSignature'] })],
    ['RSA of 1024 bits', below('short', { key: 'rsa:1024' })],
    ['its key is ed25519', below('edwards', { key: 'ed25519' })],
    ['is encrypted', withKey('rsa -traditional -aes128 -passout pass:secret')],
    ['no complete BEGIN PRIVATE KEY', withKey('pkey -pubout')],
    ['no complete BEGIN CERTIFICATE', () => ({ ...ours(), certificate: ours().key })],
    ['is a PKCS #7 bundle', () => ({ ...ours(), certificate: fileWith(pkcs7()) })],
    ['PKCS #7', () => ({ ...ours(), certificate: fileWith(pkcs7().replaceAll(' PKCS7-', ' CERTIFICATE-')) })],
    [
      'but in JSON',
      () => ({ ...ours(), certificate: fileWith(JSON.stringify({ cert: textOf(ours().certificate) })) }),
    ],
    ['perhaps in DER', () => ({ ...ours(), certificate: fileWith(der()) })],
    ['is damaged', () => ({ ...ours(), key: fileWith(textOf(ours().key).replace(/\n.*\n/, '\n')) })],
  ] as const)('is refused with “%s”', async ([cause, files]) => {
    await expect(read(files().certificate, files().key)).rejects.toThrow(cause);
  });

  test.for([
    ['does not match any certificate', () => ({ ...ours(), key: root().key })],
    ['the certificate is no CA', below('leaf', { extensions: CLIENT })],
    ['expired at', below('old', { fromMs: Date.now() - 120_000, untilMs: Date.now() - 60_000 })],
    ['is encrypted', withKey('pkey -aes256 -passout pass:secret')],
  ] as const)('stops a scheduler and init with “%s”, and they store no cluster', async ([cause, files]) => {
    const [state, setup] = [join(directory, randomUUID()), join(directory, randomUUID())];
    const args = [
      ...['--master=127.0.0.1:1', '--tls=required', `--state-dir=${state}`, '--artifact=checkout'],
      ...[`--tls-ca-certificate-file=${files().certificate}`, `--tls-ca-key-file=${files().key}`],
    ];
    const [started, initiated] = await Promise.all([
      runCli(['scheduler', ...args]),
      runCli(['init', `--config=${setup}`, `--archive=${state}-archive`, ...args]),
    ]);
    expect(started).toMatchObject({ code: 2, stderr: expect.stringContaining(cause) });
    expect(initiated.stdout.replace(/\s+/g, ' ')).toContain(cause);
    expect(
      readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(
        (name) => join(directory, name).startsWith(`${state}/`) && !/lock|reserve/.test(name),
      ),
    ).toEqual([]);
    expect(initiated.code).toBe(1);
  });
});
