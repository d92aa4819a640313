import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { DAY_MS } from '../../src/base/duration.ts';
import { checkGivenCa } from '../../src/install/check/check-authority.ts';
import { authorityOf } from '../../src/protocol/tls/authority.ts';
import { newTlsRecord } from '../../src/reconcile/tls/wanted-state.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { lacks } from '../needs.ts';
import {
  CA,
  CLIENT,
  EXPLICIT_CURVE,
  ecOf,
  makePki,
  openssl,
  type PkiFiles,
  RSA,
  textOf,
  withChain,
} from '../tls/company-pki.ts';

type Wanted = Parameters<typeof makePki>[2];

describe.skipIf(lacks('openssl', 'etcd'))('the proof of the operator’s CA', () => {
  const directory = mkdtempSync(join(tmpdir(), 'ca-proof-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  const NO_ETCD = join(directory, 'etcd');
  const pki = (wanted?: Wanted): PkiFiles =>
    makePki(directory, randomUUID(), { key: ecOf('prime256v1'), extensions: CA, ...wanted });
  const having = (extension: string): Wanted => ({ extensions: [...CA, extension] });
  const limitedTo = (length: number): Wanted => ({
    extensions: [`basicConstraints=CA:TRUE,pathlen:${length}`],
  });
  /** An intermediate below an issuing CA below a root. */
  const chainOf = (ofRoot: Wanted, ofIssuer?: Wanted): PkiFiles => {
    const root = pki(ofRoot);
    const issuer = pki({ by: root, ...ofIssuer });
    return withChain(pki({ by: issuer }), root, issuer);
  };
  const check = async (
    { certificate, key }: PkiFiles,
    etcdBinary: string | null = null,
    inUse?: PkiFiles,
  ) => {
    const authorities = inUse ? [authorityOf(textOf(inUse.certificate))] : [];
    const record = Promise.resolve({ tls: { ...newTlsRecord(false), authorities } });
    const lines = await checkGivenCa(
      { tlsCaCertificateFile: certificate, tlsCaKeyFile: key, etcdBinary },
      record,
      createSystemClock(),
    );
    return lines.map(({ result, observed }) => `${result}: ${observed}`).join('\n');
  };
  const withNegativeSerial = (): PkiFiles => {
    const files = pki();
    writeFileSync(
      files.certificate,
      openssl(directory, `x509 -in ${files.certificate} -signkey ${files.key} -set_serial -5`),
    );
    return files;
  };
  const withCompressedPoint = (): PkiFiles => {
    const files = pki();
    writeFileSync(files.key, openssl(directory, `ec -in ${files.key} -conv_form compressed`));
    return pki({ renews: files });
  };
  const truncated = (): PkiFiles => {
    const files = chainOf({});
    writeFileSync(files.certificate, textOf(files.certificate).slice(0, -100));
    return files;
  };

  test.for([
    ['explicit curve parameters', () => pki({ key: EXPLICIT_CURVE })],
    ['the curve brainpoolP384r1', () => chainOf({}, { key: ecOf('brainpoolP384r1') })],
    ['a compressed public key', withCompressedPoint],
    ['a signature that Go clients refuse', () => chainOf({}, { digest: 'sha1' })],
    ['a negative serial number', withNegativeSerial],
    ['has name constraints', () => chainOf(having('nameConstraints=permitted;DNS:example.com'))],
    ['for the names of Mesos', () => pki(having('nameConstraints=excluded;DNS:.mesos'))],
    ['both serverAuth and clientAuth', () => chainOf(having('extendedKeyUsage=clientAuth'))],
    ['path length to 1, but the chain needs 2', () => chainOf(limitedTo(1))],
    ['path length to 0, but the chain needs 1', () => chainOf({}, limitedTo(0))],
    ['a critical extension', () => chainOf({}, having('1.2.3.4=critical,ASN1:NULL'))],
    ['is no CA', () => chainOf({}, { extensions: CLIENT })],
    ['expired at', () => chainOf({ fromMs: Date.now() - 2 * DAY_MS, untilMs: Date.now() - DAY_MS })],
    ['no certificate in the file has signed', () => withChain(pki({ by: pki() }), pki())],
    ['a test certificate does not work', () => chainOf({}, { key: 'rsa:512' })],
    ['cut off in the middle', truncated],
  ] as const)('fails with “%s”, even without an etcd', async ([cause, files]) => {
    await expect(check(files(), NO_ETCD)).rejects.toThrow(cause);
  });

  test.for([
    ['RSA-PSS as Go knows it', () => chainOf({ key: RSA }, { pssSalt: 'digest' })],
    [
      'a policy that is required only further down',
      () => chainOf({}, having('policyConstraints=requireExplicitPolicy:3')),
    ],
    [
      'the exclusion of a foreign domain',
      () => pki(having('nameConstraints=critical,excluded;DNS:example.org')),
    ],
    ['a root that is signed with SHA-1', () => chainOf({ digest: 'sha1' })],
    ['path lengths that just suffice', () => chainOf(limitedTo(2), limitedTo(1))],
  ] as const)('passes with %s', async ([, files]) => {
    expect(await check(files())).toMatch(/^passed: .*$/);
  });

  const ANY_USE = having('extendedKeyUsage=anyExtendedKeyUsage');
  /** Go reads the whole root, although the cluster's own copy of the CA has none of its names. */
  const BAD_ROOT = having('subjectAltName=URI:http://a..b/');

  test.for([
    ['RSA-PSS', () => chainOf({ key: RSA }, { pssSalt: 'max' })],
    ['requires a certificate policy', () => chainOf({}, having('policyConstraints=requireExplicitPolicy:2'))],
    ['OpenSSL says', () => chainOf({}, ANY_USE)],
    ['OpenSSL says', () => pki(ANY_USE)],
    ['Go says', () => chainOf(BAD_ROOT)],
  ] as const)('is usable, but warns with “%s” that clients of the root refuse it', async ([cause, files]) => {
    const [first, second] = (await check(files())).split('\n');
    expect(first).toMatch(/^passed: /);
    expect(second).toMatch(new RegExp(`^warning: clients that trust only the root .*${cause}`));
  });

  test('fails with what only etcd finds, in a root and in a chain, and is unknown without an etcd', async () => {
    const badUri = having('subjectAltName=URI:http://a..b/');
    for (const files of [pki(badUri), chainOf({}, badUri)]) {
      await expect(check(files)).rejects.toThrow(/etcd refuses what it signs: .*cannot parse URI/);
      expect(await check(files, NO_ETCD)).toContain('unknown: no etcd has tried your CA');
      expect(await check(files, 'false')).toContain('ended with code 1 before it connected');
    }
  });

  test('warns of a chain that ends soon, or reaches no root', async () => {
    expect(await check(chainOf({ untilMs: Date.now() + 20.5 * DAY_MS }))).toMatch(
      /^warning: .*its chain ends in 20 days/,
    );
    expect(await check(pki({ by: pki() }))).toContain('warning: the chain of your CA was not verified');
  });

  test('only warns of a CA that is in use, but fails a renewal that cannot be used', async () => {
    const used = chainOf(limitedTo(1));
    expect(await check(used, null, used)).toMatch(/^warning: .*stays in use/);
    await expect(check(pki({ renews: used, commonName: 'other' }), null, used)).rejects.toThrow(
      'another subject',
    );
  });
});
