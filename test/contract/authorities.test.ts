import { randomUUID, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import {
  type Authorities,
  type CertificateRequest,
  serialOf,
  validityOf,
} from '../../src/protocol/tls/authority.ts';
import { certificatesIn } from '../../src/protocol/tls/certificate-check.ts';
import { authorityKeysIn, keyFilesIn } from '../../src/runtime/state/authority-keys.ts';
import { createAuthorities } from '../../src/runtime/tls/authorities.ts';
import { silentLogger } from '../silent-logger.ts';
import { createMemoryAuthorities } from '../sim/memory-authorities.ts';
import { clock } from '../wait.ts';

function inFiles(): Authorities {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-ca-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return createAuthorities(authorityKeysIn(keyFilesIn(directory), [], silentLogger), clock);
}

function requestTo(authority: string, changes: Partial<CertificateRequest> = {}): CertificateRequest {
  const { publicKey } = createKeyPair();
  const validity = validityOf(clock.wallMs(), 60_000);
  return {
    authority,
    use: 'client',
    commonName: 'a:b@c',
    hosts: [],
    publicKey,
    serial: serialOf(randomUUID()),
    ...validity,
    ...changes,
  };
}

describe.for([
  ['real', inFiles],
  ['simulated', () => createMemoryAuthorities(clock)],
] as const)('%s', ([, open]) => {
  test('a CA signs until its key is deleted, and revokes even then', async () => {
    const authorities = open();
    const first = await authorities.create(null);
    const second = await authorities.create(first.id);
    expect(authorities.held()).toEqual([first, second]);
    await authorities.keepOnly([second.id]);
    expect(authorities.held()).toEqual([second]);
    await authorities.load(second.id);
    expect(await authorities.sign(requestTo(second.id))).not.toBe('');
    await expect(authorities.load(first.id)).rejects.toMatchObject({ code: 'ca-key-missing' });
    await expect(authorities.sign(requestTo(first.id))).rejects.toMatchObject({ code: 'ca-key-missing' });
    expect(await authorities.revocationList(first.id, [])).not.toBe('');
  });
});

const [SERVER, CLIENT] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

test.for([
  ['client', [CLIENT]],
  ['api', [SERVER]],
  ['server', [SERVER, CLIENT]],
  ['peer', [SERVER, CLIENT]],
] as const)('OpenSSL reads in a %s certificate what was asked for', async ([use, usages]) => {
  const authorities = inFiles();
  const authority = await authorities.create(null);
  const request = requestTo(authority.id, {
    use,
    hosts: ['10.0.0.1', 'fd00::1', '*.etcd.mesos', '.mesos', 'my host', 'é'],
  });
  const certificate = new X509Certificate(await authorities.sign(request));
  const ca = new X509Certificate(authority.certificate);
  expect([certificate.checkIssued(ca), certificate.verify(ca.publicKey), certificate.ca]).toEqual([
    true,
    true,
    false,
  ]);
  expect(certificate.subject).toBe('CN=a:b@c');
  expect(certificate.keyUsage).toEqual(usages);
  expect(certificate.serialNumber.toLowerCase()).toBe(request.serial);
  expect(certificate.validFromDate.getTime()).toBe(request.notBeforeMs);
  expect(certificate.validToDate.getTime()).toBe(request.notAfterMs);
  expect(certificate.subjectAltName).toBe(
    'IP Address:10.0.0.1, IP Address:FD00:0:0:0:0:0:0:1, DNS:*.etcd.mesos',
  );
});

test('a chain leads from a new CA back to the three before it', async () => {
  const authorities = inFiles();
  const made = [await authorities.create(null)];
  while (made.length < 5) made.unshift(await authorities.create(made[0]?.id ?? null));
  const chain = certificatesIn(await authorities.sign(requestTo(made[0]?.id ?? '')));
  const isSigned = chain.map((one, at) =>
    one.verify(new X509Certificate(made[at]?.certificate ?? '').publicKey),
  );
  expect(isSigned).toEqual([true, true, true, true]);
});
