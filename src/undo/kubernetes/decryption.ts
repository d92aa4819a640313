import { createDecipheriv } from 'node:crypto';
import { secretbox } from '@noble/ciphers/salsa.js';
import { bufferOf, type Entry } from '../history/entry.ts';

/* kube-apiserver's encryption at rest, for reading only. An undo writes the stored bytes. */

export const PROVIDERS = ['aescbc', 'aesgcm', 'secretbox'] as const;

export interface EncryptionKey {
  readonly provider: (typeof PROVIDERS)[number];
  readonly name: string;
  readonly secret: Buffer;
}

export interface Decryption {
  /** The configuration that has the keys. */
  readonly file: string;
  readonly keys: readonly EncryptionKey[];
}

/** Yields what each key of the value's name makes of it. Two resources may use one name for different keys. */
export function* decrypt(
  { key, value }: Pick<Entry, 'key' | 'value'>,
  { keys }: Decryption,
): Generator<Buffer> {
  for (const { provider, name, secret } of keys) {
    const header = Buffer.from(`k8s:enc:${provider}:v1:${name}:`);
    if (!value.subarray(0, header.length).equals(header)) continue;

    try {
      yield CIPHERS[provider](value.subarray(header.length), secret, key);
    } catch {
      // It is another key, or the value is damaged.
    }
  }
}

type Cipher = (sealed: Buffer, secret: Buffer, etcdKey: Buffer) => Buffer;

/** Each value begins with its nonce. */
const CIPHERS: Readonly<Record<EncryptionKey['provider'], Cipher>> = {
  aescbc: (sealed, secret) => {
    const cipher = createDecipheriv(`aes-${secret.length * 8}-cbc`, secret, sealed.subarray(0, 16));
    return Buffer.concat([cipher.update(sealed.subarray(16)), cipher.final()]);
  },
  aesgcm: (sealed, secret, etcdKey) => {
    const algorithm = `aes-${secret.length * 8}-gcm` as 'aes-256-gcm';
    const cipher = createDecipheriv(algorithm, secret, sealed.subarray(0, 12), { authTagLength: 16 });
    cipher.setAAD(etcdKey).setAuthTag(sealed.subarray(-16));
    return Buffer.concat([cipher.update(sealed.subarray(12, -16)), cipher.final()]);
  },
  secretbox: (sealed, secret) =>
    bufferOf(secretbox(secret, sealed.subarray(0, 24)).open(sealed.subarray(24))),
};
