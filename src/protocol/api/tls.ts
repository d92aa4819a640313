import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import * as z from 'zod';

/* The requests and answers of the `/v1/tls` routes that hand out certificates. */

export const TLS_PATHS = {
  status: '/v1/tls',
  ca: '/v1/tls/ca',
  issue: '/v1/tls/issue',
  revoke: '/v1/tls/revoke',
  readmit: '/v1/tls/readmit',
  /** Not a parameter, which an earlier release would ignore, and begin a rotation. */
  abandon: '/v1/tls/rotate-ca/abandon',
  proxy: '/v1/tls/proxy',
} as const;

export const caAnswerSchema = z.object({
  /** All trusted CAs, in PEM format. */
  ca: z.string().min(1),
  /** The ID of the CA that signs new certificates. */
  signer: z.string(),
});
export type CaAnswer = z.infer<typeof caAnswerSchema>;

export const certificateAnswerSchema = z.object({
  name: z.string(),
  /** The certificate and its chain, in PEM format. */
  certificate: z.string().min(1),
  /** Only for a proxy: a second certificate with the same key and serial number, which names no etcd user. */
  withoutUser: z.string().optional(),
  ca: z.string().min(1),
  /** The ID of the CA that has signed. */
  authority: z.string(),
  serial: z.string(),
  notAfterMs: z.number(),
  renewAtMs: z.number(),
});
export type CertificateAnswer = z.infer<typeof certificateAnswerSchema>;

/** A P-256 key. Only `publicKey` may leave the machine. */
export interface KeyPair {
  /** PKCS #8 in PEM format. */
  readonly key: string;
  /** Base64-encoded SPKI DER. */
  readonly publicKey: string;
}

export function createKeyPair(): KeyPair {
  const { privateKey, publicKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'der' },
  });
  return { key: privateKey, publicKey: publicKey.toString('base64') };
}

export function isP256PublicKey(publicKey: string): boolean {
  try {
    const key = createPublicKey({ key: Buffer.from(publicKey, 'base64'), format: 'der', type: 'spki' });
    const isExact = key.export({ type: 'spki', format: 'der' }).toString('base64') === publicKey;
    return isExact && key.asymmetricKeyDetails?.namedCurve === 'prime256v1';
  } catch {
    return false;
  }
}
