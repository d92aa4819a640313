import type { Clock } from '../../src/base/ports.ts';
import {
  type Authorities,
  type Authority,
  type CertificateRequest,
  type KeyPacking,
  missingKeyError,
  validityUntil,
} from '../../src/protocol/tls/authority.ts';

/** CAs without cryptography. Certificates and revocation lists are JSON. The keys outlive a simulated scheduler. */
export interface MemoryAuthorities extends Authorities {
  loseKeys(): void;
  /** Packs the keys as a scheduler does whose order key has this name. */
  packingWith(orderKey: string): KeyPacking;
}

const TEN_YEARS_MS = 3650 * 86_400_000;

export function createMemoryAuthorities(clock: Pick<Clock, 'wallMs'>): MemoryAuthorities {
  let held: readonly Authority[] = [];
  let count = 0;
  const withKey = <T>(id: string, value: T): Promise<T> =>
    held.some((authority) => authority.id === id)
      ? Promise.resolve(value)
      : Promise.reject(missingKeyError(id, 'the simulation has lost it'));
  return {
    exposure: () => null,
    held: () => held,
    load: (id) => withKey(id, undefined),
    create: () => {
      count += 1;
      const facts = {
        id: count.toString(16).padStart(16, '0'),
        ...validityUntil(clock.wallMs(), TEN_YEARS_MS),
      };
      const authority = { ...facts, certificate: `${JSON.stringify(facts)}\n` };
      held = [...held, authority];
      return Promise.resolve(authority);
    },
    keepOnly: (ids) => {
      held = held.filter(({ id }) => ids.includes(id));
      return Promise.resolve();
    },
    sign: (request) => withKey(request.authority, `${JSON.stringify(request)}\n`),
    revocationList: (_, serials) => Promise.resolve(Buffer.from(JSON.stringify(serials)).toString('base64')),
    packingWith: (orderKey) => ({
      keyFile: orderKey,
      isKeyApart: true,
      pack: (ids, note) =>
        Buffer.from(
          `\x01${JSON.stringify({ orderKey, note, keys: held.filter(({ id }) => ids.includes(id)) })}`,
        ),
      unpack: (bytes, ids) => {
        const pack = readMemoryPack(bytes);
        if (pack.orderKey !== orderKey) return Promise.resolve(null);
        held = [
          ...held,
          ...pack.keys.filter(({ id }) => ids.includes(id) && held.every((one) => one.id !== id)),
        ];
        return Promise.resolve(pack.note);
      },
    }),
    loseKeys: () => {
      held = [];
    },
  };
}

/** Reads a certificate that {@link createMemoryAuthorities} has signed. */
export function readMemoryCertificate(certificate: string): CertificateRequest {
  return JSON.parse(certificate) as CertificateRequest;
}

export function readMemoryPack(bytes: Uint8Array): { orderKey: string; note: string; keys: Authority[] } {
  return JSON.parse(Buffer.from(bytes).toString('utf8', 1));
}
