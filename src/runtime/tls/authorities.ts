import { createPrivateKey } from 'node:crypto';
import { hasCode } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { createWorkQueue } from '../../base/work-queue.ts';
import { createKeyPair } from '../../protocol/api/tls.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import {
  type Authorities,
  AuthorityError,
  authorityOf,
  type KeyPacking,
  missingKeyError,
  type Validity,
  validityOf,
} from '../../protocol/tls/authority.ts';
import {
  AUTHORITY_LIFETIME_MS,
  type HeldAuthority,
  newAuthorityText,
  parseAuthorityKey,
  renewedText,
  signWith,
} from './authority-text.ts';
import type { GivenAuthority } from './given-authority.ts';
import { openPack, sealPack } from './key-pack.ts';
import { isOutdated, lineageProblem } from './lineage.ts';
import type { Signer } from './signing.ts';

/** Keeps one text for each CA. Only a renewal changes it. Methods reject with an `AuthorityError`. */
export interface AuthorityKeys {
  readonly exposure: () => string | null;
  readonly hasCopies?: boolean;
  /** Returns an intact text, and writes it to each place that lacks it. `known` is the copy in memory. */
  read(id: string, known: string | null): Promise<string>;
  write(id: string, text: string): Promise<void>;
  keepOnly(ids: readonly string[]): Promise<void>;
}

/** The order key, if it is in a file. */
interface Sealing extends Pick<KeyPacking, 'isKeyApart' | 'keyFile'> {
  readonly orderKey: () => OrderKey;
}

export function createAuthorities(
  keys: AuthorityKeys,
  clock: Pick<Clock, 'wallMs'>,
  sealing?: Sealing,
  given: GivenAuthority | null = null,
): Authorities {
  const held = new Map<string, HeldAuthority>();
  // A slow read must not bring back the text from before a renewal.
  const inTurn = createWorkQueue();
  const signerOf = (id: string): HeldAuthority => {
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
    load: (id) =>
      inTurn(async () => {
        const text = await keys.read(id, held.get(id)?.text ?? null).catch(async (error: unknown) => {
          if (id !== given?.id || !hasCode(error, 'ca-key-missing')) throw error;
          return await keys.read(id, await newAuthorityText(given, undefined, clock.wallMs()));
        });
        if (text !== held.get(id)?.text) held.set(id, parseAuthorityKey(id, text));
      }),
    renew: () =>
      inTurn(async () => {
        if (given === null || !held.has(given.id)) return;
        const text = await renewedText(signerOf(given.id), given);
        if (text === null) return;
        await keys.write(given.id, text);
        held.set(given.id, parseAuthorityKey(given.id, text));
      }),
    async create(previous) {
      if (given?.problem != null) {
        throw new AuthorityError(
          'ca-key-missing',
          `a new CA is wanted, but ${given.file} cannot be used: ${given.problem}`,
          { hint: sentences`Put another CA in ${option('--tls-ca-certificate-file')}.` },
        );
      }
      if (previous !== null && previous === given?.id) {
        throw new AuthorityError(
          'ca-key-missing',
          `a new CA is wanted, but ${given.file} has the present one`,
          {
            hint: sentences`Put a CA that has a new key in ${option('--tls-ca-certificate-file')}.`,
          },
        );
      }
      const text = await newAuthorityText(given, held.get(previous ?? ''), clock.wallMs());
      const { id } = authorityOf(text);
      await keys.write(id, text);
      held.set(id, parseAuthorityKey(id, text));
      return signerOf(id).authority;
    },
    async keepOnly(ids) {
      for (const id of held.keys()) if (!ids.includes(id)) held.delete(id);
      await keys.keepOnly(ids);
    },
    sign: async (request) => await signWith(signerOf(request.authority), request),
    async revocationList(id, serials) {
      const { signRevocationList } = await import('./signing.ts');
      const validity = validityOf(clock.wallMs(), AUTHORITY_LIFETIME_MS);
      return await signRevocationList(serials, validity, held.get(id) ?? (await throwawaySigner(validity)));
    },
  };
}

function packingOf(
  held: Map<string, HeldAuthority>,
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
        if (!ids.includes(id)) continue;
        const packed = parseAuthorityKey(id, text);
        const present = held.get(id);
        // A lost key may have come back from a file that is older than the archive's copy.
        if (
          present &&
          (!isOutdated(present.lineage, packed.lineage) || lineageProblem(packed.lineage) !== null)
        )
          continue;
        held.set(id, packed);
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
  return { privateKey, certificate: await signAuthority({ privateKey }, validity, null) };
}
