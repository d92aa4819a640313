import { randomUUID } from 'node:crypto';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import { type CertificateRequest, serialOf, validityOf } from '../../src/protocol/tls/authority.ts';
import { createAuthorities } from '../../src/runtime/tls/authorities.ts';
import { clock } from '../wait.ts';

/** A real CA that exists only in memory. */
export interface FakeAuthority {
  readonly id: string;
  readonly ca: string;
  sign(request: Pick<CertificateRequest, 'use' | 'commonName' | 'hosts' | 'publicKey'>): Promise<string>;
  /** Returns a new key with its certificate. */
  issue(
    use: 'server' | 'client',
    commonName: string,
    ...hosts: string[]
  ): Promise<{ key: string; cert: string }>;
}

export async function createFakeAuthority(): Promise<FakeAuthority> {
  const forget = async (): Promise<void> => undefined;
  const authorities = createAuthorities(
    { read: async () => '', write: forget, keepOnly: forget, exposure: () => null },
    clock,
  );
  const { id, certificate } = await authorities.create(null);
  const sign: FakeAuthority['sign'] = (request) =>
    authorities.sign({
      ...request,
      ...validityOf(clock.wallMs(), 3_600_000),
      authority: id,
      serial: serialOf(randomUUID()),
    });
  return {
    id,
    ca: certificate,
    sign,
    issue: async (use, commonName, ...hosts) => {
      const { key, publicKey } = createKeyPair();
      return { key, cert: await sign({ use, commonName, hosts, publicKey }) };
    },
  };
}
