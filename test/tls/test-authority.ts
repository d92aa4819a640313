import { generateKeyPairSync, randomUUID } from 'node:crypto';
import type { ClientIdentity } from '../../src/etcd/port.ts';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import type { OrderBody } from '../../src/protocol/orders.ts';
import {
  authorityOf,
  type CertificateRequest,
  PEER_NAME,
  serialOf,
  validityOf,
} from '../../src/protocol/tls/authority.ts';
import type { TlsStage } from '../../src/protocol/tls/member-tls.ts';
import { signAuthority, signCertificate, signRevocationList } from '../../src/runtime/tls/signing.ts';

const DAY_MS = 24 * 3_600_000;
/** A lifetime that ended a minute ago. */
export const EXPIRED_MS = -60_000;

export interface TestAuthority {
  client(name: string, lifetimeMs?: number): Promise<ClientIdentity & { readonly serial: string }>;
  /** The order with which a scheduler would deliver certificates for this key. */
  order(
    publicKey: string,
    stage: TlsStage,
    changes?: { readonly lifetimeMs?: number; readonly revoked?: string[] },
  ): Promise<OrderBody & { readonly kind: 'tls' }>;
}

/**
 * Creates a CA without a scheduler.
 * @param chain follows each certificate, as that of an operator's CA does
 * @param addresses those in the members' certificates
 */
export async function createTestAuthority(chain = '', addresses = ['127.0.0.1']): Promise<TestAuthority> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const signer = {
    privateKey,
    certificate: await signAuthority({ privateKey }, validityOf(Date.now(), DAY_MS), null),
  };
  const authority = { ...authorityOf(signer.certificate), ...(chain !== '' && { isGiven: true as const }) };
  const sign = async (
    use: CertificateRequest['use'],
    commonName: string,
    publicKey: string,
    lifetimeMs: number,
  ) => {
    const serial = serialOf(randomUUID());
    const hosts = use === 'client' ? [] : addresses;
    const request = { authority: authority.id, use, commonName, hosts, publicKey, serial };
    return {
      serial,
      cert: (await signCertificate({ ...request, ...validityOf(Date.now(), lifetimeMs) }, signer)) + chain,
    };
  };
  return {
    async client(name, lifetimeMs = DAY_MS) {
      const { key, publicKey } = createKeyPair();
      return { key, ca: signer.certificate, ...(await sign('client', name, publicKey, lifetimeMs)) };
    },
    async order(publicKey, stage, { lifetimeMs = DAY_MS, revoked = [] } = {}) {
      const issuedAtMs = Date.now();
      const grant = { authority: authority.id, publicKey, issuedAtMs, notAfterMs: issuedAtMs + lifetimeMs };
      const setup = { stage, trusted: [authority.id] };
      return {
        kind: 'tls',
        args: {
          state: { revision: 1, setup, authorities: [authority], grant, revoked },
          certificates: {
            server: (await sign('server', 'server', publicKey, lifetimeMs)).cert,
            peer: (await sign('peer', PEER_NAME, publicKey, lifetimeMs)).cert,
            client: (await sign('client', 'root', publicKey, lifetimeMs)).cert,
          },
          revocationList: await signRevocationList(revoked, authority, signer),
        },
      };
    },
  };
}
