import { withTls } from '../../base/http-address.ts';
import { certificateAnswerSchema, createKeyPair, TLS_PATHS } from '../../protocol/api/tls.ts';
import { TOKEN_HEADER } from '../../protocol/api/token-header.ts';
import type { CertificatePorts } from '../../proxy/certificate/certificate-keeper.ts';
import { readJson } from '../../proxy/read-json.ts';
import { createHttpTransport } from '../http/http-transport.ts';

/** Asks over HTTPS, which the API serves on its usual port. */
export const requestCertificate: CertificatePorts['certify'] = async (scheduler, { token, ca }, signal) => {
  const { key, publicKey } = createKeyPair();
  const transport = createHttpTransport({ clusterCa: ca });
  const request = {
    method: 'POST',
    url: withTls(scheduler) + TLS_PATHS.proxy,
    headers: { [TOKEN_HEADER]: token, 'content-type': 'application/json' },
    body: JSON.stringify({ publicKey }),
    signal,
  } as const;
  try {
    const answer = await readJson(transport, request, certificateAnswerSchema);
    const { certificate, withoutUser, name, authority, notAfterMs, renewAtMs } = answer;
    return { key, certificate, withoutUser, name, authority, notAfterMs, renewAtMs };
  } finally {
    await transport.close();
  }
};
