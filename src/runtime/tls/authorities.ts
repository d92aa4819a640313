import { createPrivateKey } from 'node:crypto';
import type { Clock } from '../../base/ports.ts';
import { createKeyPair } from '../../protocol/api/tls.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import {
  type Authorities,
  type Authority,
  authorityOf,
  type KeyPacking,
  missingKeyError,
  type Validity,
  validityOf,
  validityUntil,
} from '../../protocol/tls/authority.ts';
import { certificatesIn } from '../../protocol/tls/certificate-check.ts';
import { openPack, sealPack } from './key-pack.ts';
import type { Signer } from './signing.ts';

/**
 * Keeps one text for each CA: its key, its certificate, and the certificates by which earlier CAs vouch for it, all in
 * PEM format. A text never changes. Methods reject with an `AuthorityError`.
 */
export interface AuthorityKeys {
  readonly exposure: () => string | null;
  readonly hasCopies?: boolean;
  /** Returns an intact text, and writes it to each place that has lost it. `known` is the copy in memory. */
  read(id: string, known: string | null): Promise<string>;
  write(id: string, text: string): Promise<void>;
  keepOnly(ids: readonly string[]): Promise<void>;
}

interface Held extends Signer {
  readonly authority: Authority;
  readonly chain: readonly string[];
  readonly text: string;
}

const AUTHORITY_LIFETIME_MS = 3650 * 86_400_000;
/** A client that has missed this many replacements of the CA still recognizes the servers. */
const CHAIN_MAX = 3;

/** The order key, if it is in a file. */
interface Sealing extends Pick<KeyPacking, 'isKeyApart' | 'keyFile'> {
  readonly orderKey: () => OrderKey;
}

export function createAuthorities(
  keys: AuthorityKeys,
  clock: Pick<Clock, 'wallMs'>,
  sealing?: Sealing,
): Authorities {
  const held = new Map<string, Held>();
  const signerOf = (id: string): Held => {
    const found = held.get(id);
    if (found === undefined) throw missingKeyError(id, 'this scheduler does not have it');
    return found;
  };
  return {
    exposure: keys.exposure,
    hasCopies: keys.hasCopies,
    packing: sealing && packingOf(held, keys, sealing),
    held: () =>
      [...held.values()].map(({ authority }) => authority).sort((a, b) => a.notAfterMs - b.notAfterMs),
    async load(id) {
      const text = await keys.read(id, held.get(id)?.text ?? null);
      if (!held.has(id)) held.set(id, parseAuthorityKey(id, text));
    },
    async create(previous) {
      const { signAuthority } = await import('./signing.ts');
      const { key } = createKeyPair();
      const privateKey = createPrivateKey(key);
      const validity = validityUntil(clock.wallMs(), AUTHORITY_LIFETIME_MS);
      const authority = authorityOf(await signAuthority(privateKey, validity, null));
      const parent = previous === null ? undefined : held.get(previous);
      const chain =
        parent === undefined ? [] : [await signAuthority(privateKey, validity, parent), ...parent.chain];
      const text = [key, authority.certificate, ...chain.slice(0, CHAIN_MAX)].join('');
      await keys.write(authority.id, text);
      held.set(authority.id, parseAuthorityKey(authority.id, text));
      return authority;
    },
    async keepOnly(ids) {
      for (const id of held.keys()) if (!ids.includes(id)) held.delete(id);
      await keys.keepOnly(ids);
    },
    async sign(request) {
      const signer = signerOf(request.authority);
      const { signCertificate } = await import('./signing.ts');
      return [await signCertificate(request, signer), ...signer.chain].join('');
    },
    async revocationList(id, serials) {
      const { signRevocationList } = await import('./signing.ts');
      const validity = validityOf(clock.wallMs(), AUTHORITY_LIFETIME_MS);
      return await signRevocationList(serials, validity, held.get(id) ?? (await throwawaySigner(validity)));
    },
  };
}

function packingOf(
  held: Map<string, Held>,
  keys: AuthorityKeys,
  { orderKey, ...facts }: Sealing,
): KeyPacking {
  return {
    ...facts,
    pack(ids, note) {
      const texts = [...held].flatMap(([id, { text }]) => (ids.includes(id) ? [[id, text]] : []));
      return sealPack({ keys: Object.fromEntries(texts), note }, orderKey());
    },
    async unpack(bytes, ids) {
      const pack = openPack(bytes, orderKey());
      for (const [id, text] of Object.entries(pack?.keys ?? {})) {
        if (!ids.includes(id) || held.has(id)) continue;
        held.set(id, parseAuthorityKey(id, text));
        await keys.write(id, text);
      }
      return pack?.note ?? null;
    },
  };
}

/** A CA that nobody trusts, for signatures that nobody checks. */
export async function throwawaySigner(validity: Validity): Promise<Signer> {
  const { signAuthority } = await import('./signing.ts');
  const privateKey = createPrivateKey(createKeyPair().key);
  return { privateKey, certificate: await signAuthority(privateKey, validity, null) };
}

/** Throws unless `text` holds the key and the certificate of the CA `id`. */
export function parseAuthorityKey(id: string, text: string): Held {
  const privateKey = createPrivateKey(text);
  const [own, ...chain] = certificatesIn(text);
  if (own === undefined) throw new Error('it holds no certificate');
  const authority = authorityOf(own.toString());
  if (authority.id !== id) throw new Error(`it belongs to the CA ${authority.id}`);
  if (!own.checkPrivateKey(privateKey)) throw new Error('the key does not match the certificate');
  if (!own.verify(own.publicKey)) throw new Error('the certificate is damaged');
  return { privateKey, certificate: authority.certificate, authority, chain: chain.map(String), text };
}
