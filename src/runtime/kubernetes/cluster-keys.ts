import { createPublicKey, hash, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { ControlPlaneError } from './control-plane-error.ts';

/** What identifies a Kubernetes. These are fingerprints of public keys, so a renewed certificate changes neither. */
export interface ClusterKeys {
  readonly ca: string;
  readonly serviceAccount: string;
  /** The name under which kube-apiserver knows the key for Secrets, or `null` if there is none. */
  readonly encryption: string | null;
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export async function readClusterKeys(directory: string, encryption: string | null): Promise<ClusterKeys> {
  const read = async (name: string): Promise<string> => {
    const file = path.join(directory, name);
    const pem = await readFile(file, 'utf8');
    try {
      return fingerprintOf(createPublicKey(pem).export({ type: 'spki', format: 'der' }));
    } catch (cause) {
      throw new ControlPlaneError('bad-key', `${file} does not hold a key in PEM format`, { cause });
    }
  };

  return { ca: await read('ca.key'), serviceAccount: await read('service-account.key'), encryption };
}

/** Returns the fingerprint of the key of each certificate that a stored object contains. */
export function certifiedKeysIn(value: Uint8Array): readonly string[] {
  // Kubernetes stores a ConfigMap as protobuf, or as JSON with escaped line ends.
  const text = Buffer.from(value).toString('latin1').replaceAll('\\n', '\n');

  return (text.match(CERTIFICATE) ?? []).map((pem) =>
    fingerprintOf(new X509Certificate(pem).publicKey.export({ type: 'spki', format: 'der' })),
  );
}

function fingerprintOf(publicKey: Buffer): string {
  return hash('sha256', publicKey).slice(0, 16);
}
