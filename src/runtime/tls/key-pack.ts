import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import * as z from 'zod';
import type { OrderKey } from '../../protocol/signature.ts';

/* A pack is a format byte, a nonce, an authentication tag, and JSON that is encrypted with AES-256-GCM. */

const FORMAT = Buffer.of(1);
const NONCE_END = 13;
const TAG_END = 29;

const packSchema = z.object({ keys: z.record(z.string(), z.string()), note: z.string() });
type Pack = z.infer<typeof packSchema>;

export function sealPack(pack: Pack, orderKey: OrderKey): Uint8Array {
  const nonce = randomBytes(NONCE_END - FORMAT.length);
  const cipher = createCipheriv('aes-256-gcm', secretOf(orderKey), nonce).setAAD(FORMAT);
  const content = Buffer.concat([cipher.update(JSON.stringify(pack)), cipher.final()]);
  return Buffer.concat([FORMAT, nonce, cipher.getAuthTag(), content]);
}

/** Returns `null` if the bytes are damaged, or if another order key has sealed them. */
export function openPack(bytes: Uint8Array, orderKey: OrderKey): Pack | null {
  try {
    const nonce = bytes.subarray(FORMAT.length, NONCE_END);
    const cipher = createDecipheriv('aes-256-gcm', secretOf(orderKey), nonce, { authTagLength: 16 })
      .setAAD(bytes.subarray(0, FORMAT.length))
      .setAuthTag(bytes.subarray(NONCE_END, TAG_END));
    const content = Buffer.concat([cipher.update(bytes.subarray(TAG_END)), cipher.final()]);
    return packSchema.parse(JSON.parse(content.toString()));
  } catch {
    return null;
  }
}

function secretOf({ privateKey }: OrderKey): Uint8Array {
  const material = privateKey.export({ type: 'pkcs8', format: 'der' });
  return new Uint8Array(hkdfSync('sha256', material, '', 'etcd-mesos CA keys', 32));
}
