import { createPublicKey, type KeyObject, sign } from 'node:crypto';

const SEQUENCE = 0x30;
const BIT_STRING = 0x03;

const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const SERIAL_ONE = hex('020101');
const ED25519 = hex('300506032b6570');
const ECDSA_WITH_SHA256 = hex('300a06082a8648ce3d040302');
/** `CN=key` */
const NAME = hex('300e310c300a06035504030c036b6579');
const FOR_EVER = der(
  SEQUENCE,
  der(0x17, Buffer.from('700101000000Z')),
  der(0x18, Buffer.from('99991231235959Z')),
);

/**
 * Wraps a P-256 or Ed25519 key in an X.509 certificate that says nothing else, in PEM format. TLS needs a certificate
 * even if the other side recognizes the key itself.
 */
export function selfSignedCertificate(privateKey: KeyObject): string {
  const isEdwards = privateKey.asymmetricKeyType === 'ed25519';
  const algorithm = isEdwards ? ED25519 : ECDSA_WITH_SHA256;
  const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
  const body = der(SEQUENCE, SERIAL_ONE, algorithm, NAME, FOR_EVER, NAME, publicKey);
  const signature = der(BIT_STRING, Buffer.of(0), sign(isEdwards ? null : 'sha256', body, privateKey));
  const lines = der(SEQUENCE, body, algorithm, signature)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
}

/** Returns a public key as base64-encoded SPKI DER. */
export function publicKeyText(publicKey: KeyObject): string {
  return publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
}

/** Returns a private key as PKCS #8 in PEM format. */
export function keyPem(privateKey: KeyObject): string {
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}

/** Encodes a value of less than 64 KiB. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...size), content]);
}
