import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto';
import * as z from 'zod';
import { CodedError } from '../base/errors.ts';
import { type Order, orderSchema, type SignedOrder } from './orders.ts';

/**
 * The key for signing orders. Only schedulers hold the private key. Tasks receive only the public key, because other
 * Mesos users can read a task's environment. The Ed25519 signature covers the exact UTF-8 bytes of
 * {@link SignedOrder.order}, so the receiver does not have to re-serialize the order.
 */
export interface OrderKey {
  readonly privateKey: KeyObject;
  /** Base64-encoded SPKI DER, the same format as `Launch.schedulerKey`. */
  readonly publicKey: string;
}

/** Generates a signing key. Store `pem`, the PKCS #8 private key, in a file with owner-only permissions. */
export function createOrderKey(): { readonly key: OrderKey; readonly pem: string } {
  const { privateKey } = generateKeyPairSync('ed25519');
  return { key: keyOf(privateKey), pem: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

/** Tells clusters apart, and is no secret. */
export const fingerprintOf = ({ publicKey }: OrderKey): string =>
  createHash('sha256').update(publicKey).digest('hex').slice(0, 32);

const RESTORE_KEY =
  'Restore the key file from a backup, because running members accept only orders signed with that key. ' +
  'For a new cluster, delete the file to generate a new key.';

/**
 * Parses a key file. Throws an {@link OrderKeyError} unless `pem` is an unencrypted Ed25519 private key in PEM format.
 */
export function parseOrderKey(pem: string): OrderKey {
  let privateKey: KeyObject;
  try {
    privateKey = createPrivateKey({ key: pem, format: 'pem' });
  } catch (cause) {
    throw new OrderKeyError('malformed', 'the order key is not a private key in PEM format', {
      cause,
      hint: RESTORE_KEY,
    });
  }
  if (privateKey.asymmetricKeyType !== 'ed25519') {
    throw new OrderKeyError(
      'malformed',
      `the order key is of type ${privateKey.asymmetricKeyType}, but it must be ed25519`,
      { hint: RESTORE_KEY },
    );
  }
  return keyOf(privateKey);
}

/** Parses `Launch.schedulerKey`. Throws an {@link OrderKeyError} if the key is invalid. */
export function parsePublicOrderKey(publicKey: string): KeyObject {
  try {
    const key = createPublicKey({ key: Buffer.from(publicKey, 'base64'), format: 'der', type: 'spki' });
    if (key.asymmetricKeyType === 'ed25519') return key;
  } catch (cause) {
    throw new OrderKeyError('malformed', 'the schedulers’ public key is not base64-encoded SPKI DER', {
      cause,
    });
  }
  throw new OrderKeyError('malformed', 'the schedulers’ public key is not an ed25519 key');
}

/** Signs an order. Throws if the order is invalid, which indicates a bug in the caller. */
export function signOrder(order: Order, key: OrderKey): SignedOrder {
  const text = JSON.stringify(orderSchema.parse(order));
  return { order: text, signature: sign(null, Buffer.from(text, 'utf8'), key.privateKey).toString('base64') };
}

/** Either a verified order or the reason why the order was rejected. */
export type OpenedOrder =
  | { readonly order: Order }
  | { readonly problem: 'bad-signature' | 'malformed'; readonly message: string };

/** Verifies the signature with a key from {@link parsePublicOrderKey}, then parses the order. Never throws. */
export function openOrder(signed: SignedOrder, publicKey: KeyObject): OpenedOrder {
  const signature = Buffer.from(signed.signature, 'base64');
  if (!verify(null, Buffer.from(signed.order, 'utf8'), publicKey, signature)) {
    return { problem: 'bad-signature', message: 'the order is not signed by this cluster’s schedulers' };
  }
  let json: unknown;
  try {
    json = JSON.parse(signed.order);
  } catch {
    return { problem: 'malformed', message: 'the order is not JSON' };
  }
  const parsed = orderSchema.safeParse(json);
  if (parsed.success) return { order: parsed.data };
  return { problem: 'malformed', message: `the order is malformed: ${z.prettifyError(parsed.error)}` };
}

/** The order signing key is invalid. */
export class OrderKeyError extends CodedError<'malformed'> {}

function keyOf(privateKey: KeyObject): OrderKey {
  const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' }).toString('base64');
  return { privateKey, publicKey };
}
