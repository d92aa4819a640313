import {
  createSecureContext,
  getCACertificates,
  type SecureContext,
  type SecureContextOptions,
  setDefaultCACertificates,
} from 'node:tls';

let isSystemTrusted = false;

/**
 * Adds the system's CAs to this process's trust store. By default, Node.js trusts only its bundled CAs and
 * NODE_EXTRA_CA_CERTS. Loading the system's CAs takes up to a second, so call this only when TLS is needed.
 */
export function trustSystem(): void {
  if (isSystemTrusted) return;
  setDefaultCACertificates([...new Set([...getCACertificates('default'), ...getCACertificates('system')])]);
  isSystemTrusted = true;
}

/**
 * Creates a TLS context that trusts the default CAs, the system's CAs and `ca`.
 * @param ca additional CA certificates in PEM format, or `null`
 */
export function trustedContext(ca: string | null, options: SecureContextOptions = {}): SecureContext {
  trustSystem();
  return createSecureContext(
    ca === null ? options : { ...options, ca: [...getCACertificates('default'), ca] },
  );
}

/** Whether the error is about a bad certificate: wrong host, expired, or untrusted issuer. */
export function isUntrusted(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  return (
    code === 'ERR_TLS_CERT_ALTNAME_INVALID' ||
    /^(CERT_|DEPTH_ZERO_|SELF_SIGNED_|UNABLE_TO_)/.test(code) ||
    code === 'INVALID_CA'
  );
}
