import { get } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { getRaw, type KubectlCall } from './kubectl-call.ts';

export interface Reply {
  readonly url: string;
  readonly isReady: boolean;
  /** Is the same for all control planes of one Kubernetes, and differs for any other server. */
  readonly identity: string;
}

/** Longer than an election in etcd, during which no control plane is ready. */
const SEARCH_MS_MAX = 5_000;
const PAUSE_MS = 250;

/** kubectl would use the proxy, which may be the only way to the agents. */
const hasProxy = (): boolean => Boolean(process.env['HTTPS_PROXY'] || process.env['https_proxy']);

/**
 * Asks all addresses at once, so a silent one delays nothing. Returns the first that is ready, or else one that answers.
 * @param identity if given, other servers are ignored
 */
export async function chooseControlPlane(
  call: KubectlCall,
  urls: readonly string[],
  identity?: string,
): Promise<Reply | null> {
  const search = new AbortController();
  const timer = setTimeout(() => search.abort(), SEARCH_MS_MAX);
  const probe = hasProxy() ? probeWithKubectl.bind(null, call) : probeDirectly;
  let unready: Reply | null = null;

  const whenReady = async (url: string): Promise<Reply> => {
    while (!search.signal.aborted) {
      const reply = await probe(url, search.signal);
      if (reply === null || (identity !== undefined && reply.identity !== identity)) break;
      if (reply.isReady) return reply;

      unready = reply;
      await call.clock.sleep(PAUSE_MS);
    }
    throw new Error(`${url} is not ready`);
  };

  const chosen = await Promise.any(urls.map(whenReady)).catch(() => unready);
  clearTimeout(timer);
  search.abort();
  return chosen;
}

export async function isReadyAt(url: string): Promise<boolean> {
  return (await probeDirectly(url, AbortSignal.timeout(SEARCH_MS_MAX)))?.isReady ?? false;
}

/** Sends no credentials. The handshake shows that the server has the key of its certificate. */
function probeDirectly(url: string, signal: AbortSignal): Promise<Reply | null> {
  return new Promise((resolve) => {
    const request = get(`${url}/readyz`, { agent: false, rejectUnauthorized: false, signal }, (response) => {
      const { fingerprint256 } = (response.socket as TLSSocket).getPeerCertificate();
      // Without anonymous access, kube-apiserver answers 401. While it stops, it answers 429.
      const isReady = [200, 401, 403].includes(response.statusCode ?? 0);
      resolve({ url, isReady, identity: fingerprint256 });
      response.destroy();
    });
    request.on('error', () => resolve(null));
  });
}

/** kubectl talks only to a server that the kubeconfig's CA vouches for. */
async function probeWithKubectl(call: KubectlCall, url: string, signal: AbortSignal): Promise<Reply | null> {
  const output = await getRaw(call, url, '/readyz', signal);
  if (output === null) return null;

  const isReady = output.stdout === 'ok' || /\(Forbidden\)|must be logged in/.test(output.stderr);
  if (!isReady && !output.stderr.includes('Error from server')) return null;

  return { url, isReady, identity: 'verified by kubectl' };
}
