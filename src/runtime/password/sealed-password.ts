import {
  createCipheriv,
  createDecipheriv,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';

/*
 * Orders are signed, but without TLS anybody on the network can read them. The password in an order is therefore
 * encrypted to a key that exists only in the supervisor's memory: X25519, HKDF-SHA256 and AES-256-GCM.
 */

const CIPHER = 'aes-256-gcm';
/** A fixed nonce is safe, because each key encrypts one message. */
const NONCE = Buffer.alloc(12);
const PUBLIC_KEY_BYTES = 44;
const TAG_BYTES = 16;
/** The message is padded, so that it does not reveal the password's length. */
const BLOCK_BYTES = 128;

export interface SealingKey {
  /** In base64. */
  readonly publicKey: string;
  /** Throws if the message was changed or sealed for another key. */
  open(sealed: string): string;
}

export function createSealingKey(): SealingKey {
  const { publicKey, privateKey } = generateKeyPairSync('x25519');
  const own = bytesOf(publicKey);
  return {
    publicKey: own.toString('base64'),
    open(sealed) {
      const bytes = Buffer.from(sealed, 'base64');
      const sender = bytes.subarray(0, PUBLIC_KEY_BYTES);
      const key = sharedKey(privateKey, sender, Buffer.concat([sender, own]));
      const decipher = createDecipheriv(CIPHER, key, NONCE, { authTagLength: TAG_BYTES });
      decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
      const text = Buffer.concat([
        decipher.update(bytes.subarray(PUBLIC_KEY_BYTES, -TAG_BYTES)),
        decipher.final(),
      ]);
      return String(JSON.parse(text.toString()));
    },
  };
}

/** Throws if `publicKey` is not that of a {@link SealingKey}. */
export function seal(password: string, publicKey: string): string {
  const pair = generateKeyPairSync('x25519');
  const [sender, recipient] = [bytesOf(pair.publicKey), Buffer.from(publicKey, 'base64')];
  const key = sharedKey(pair.privateKey, recipient, Buffer.concat([sender, recipient]));
  const text = JSON.stringify(password);
  const padded = Buffer.alloc(Math.ceil(Buffer.byteLength(text) / BLOCK_BYTES) * BLOCK_BYTES, ' ');
  padded.write(text);
  const cipher = createCipheriv(CIPHER, key, NONCE);
  return Buffer.concat([sender, cipher.update(padded), cipher.final(), cipher.getAuthTag()]).toString(
    'base64',
  );
}

const bytesOf = (publicKey: KeyObject): Buffer => publicKey.export({ type: 'spki', format: 'der' });

function sharedKey(privateKey: KeyObject, other: Buffer, bothKeys: Buffer): Buffer {
  const publicKey = createPublicKey({ key: other, type: 'spki', format: 'der' });
  return Buffer.from(
    hkdfSync('sha256', diffieHellman({ privateKey, publicKey }), bothKeys, 'etcd-mesos password', 32),
  );
}
