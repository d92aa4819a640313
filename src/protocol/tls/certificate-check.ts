import { createPrivateKey, X509Certificate } from 'node:crypto';
import { describeError } from '../../base/errors.ts';

/** What a real etcd has said to a server's chain and the CAs. */
export type EtcdVerdict =
  | { readonly kind: 'accepted' }
  | { readonly kind: 'refused' | 'unknown'; readonly why: string };

export function certificatesIn(text: string): readonly X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

/** Says why a certificate is of no use with this key, these CAs and this time, or returns `null`. All are in PEM format. */
export function certificateProblem(
  { key, cert, ca }: { readonly key: string; readonly cert: string; readonly ca: string },
  nowMs: number,
): string | null {
  try {
    const own = new X509Certificate(cert);
    if (!own.checkPrivateKey(createPrivateKey(key))) return 'it is for another key';
    const issuer = certificatesIn(ca).find(({ publicKey }) => own.verify(publicKey));
    if (issuer === undefined) return 'no trusted CA has signed it';
    const fromMs = Math.max(own.validFromDate.getTime(), issuer.validFromDate.getTime());
    const untilMs = Math.min(own.validToDate.getTime(), issuer.validToDate.getTime());
    if (fromMs <= nowMs && nowMs < untilMs) return null;
    const [from, until, now] = [fromMs, untilMs, nowMs].map((atMs) => new Date(atMs).toISOString());
    return `it is valid from ${from} until ${until}, but this host’s clock says ${now}`;
  } catch (error) {
    return `it cannot be read: ${describeError(error)}`;
  }
}
