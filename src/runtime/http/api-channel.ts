import { isLoopback, withTls } from '../../base/http-address.ts';
import { type HttpTransport, HttpTransportError } from '../../base/ports.ts';
import { readTrust, TrustError } from './api-trust.ts';
import { findGeneratedToken } from './generated-token.ts';
import { createHttpTransport } from './http-transport.ts';

/** Where a request to the API goes, and the token that may be sent there. */
export interface ApiChannel {
  readonly http: HttpTransport;
  readonly base: string;
  readonly token: string | null;
  /** Why the token is withheld. Routes that need no token still work. */
  readonly problem: TrustError | null;
}

const TRUST_TIMEOUT_MS = 10_000;

/**
 * Finds the safest way to the scheduler at the given URL. A token goes over the network only with HTTPS if the
 * scheduler has a certificate from the cluster's CA. The question is asked anew for each request, because a command may
 * outlive a CA or a scheduler. The returned function rejects with an `HttpTransportError`.
 */
export function directChannel(given: ApiChannel, tokenFile?: string): () => Promise<ApiChannel> {
  const url = new URL(given.base);
  const [isLocal, isSecure] = [isLoopback(url.hostname), url.protocol === 'https:'];
  const unverified = createHttpTransport({ isInsecure: true });
  let trusted: { readonly ca: string; readonly http: HttpTransport } | null = null;

  const vouched = async (http: HttpTransport, token: string): Promise<ApiChannel | null> => {
    const { ca } = await readTrust(http, given.base, token, AbortSignal.timeout(TRUST_TIMEOUT_MS));
    if (ca === null) return null;
    if (trusted?.ca !== ca) trusted = { ca, http: createHttpTransport({ clusterCa: ca }) };
    return { http: trusted.http, base: withTls(given.base), token, problem: null };
  };

  return async () => {
    const { token } = given;
    if (token === null && isLocal) {
      const signal = AbortSignal.timeout(TRUST_TIMEOUT_MS);
      return { ...given, ...(await findGeneratedToken(unverified, given.base, signal)) };
    }

    if (token === null || (isSecure ? await isTrusted(given) : isLocal)) return given;
    try {
      return (await vouched(unverified, token)) ?? given;
    } catch (problem) {
      if (!(problem instanceof TrustError)) throw problem;
      if (problem.code === 'wrong-token' && tokenFile !== undefined)
        problem.message += ` (compare ${tokenFile} with the scheduler’s --api-roles-file or --api-token-file)`;
      if (problem.code === 'not-offered') return given;
      if (isSecure) throw new HttpTransportError('untrusted', problem.message, { cause: problem });
      return { ...given, token: null, problem };
    }
  };
}

/** Whether the server has a certificate that this machine trusts anyway, as it has behind a load balancer. */
async function isTrusted({ http, base }: ApiChannel): Promise<boolean> {
  const signal = AbortSignal.timeout(TRUST_TIMEOUT_MS);
  try {
    await http.request({ method: 'GET', url: `${base}/v1/liveness`, headers: {}, signal });
    return true;
  } catch (error) {
    if (error instanceof HttpTransportError && error.code === 'untrusted') return false;
    throw error;
  }
}
