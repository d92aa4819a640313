import { setInterval } from 'node:timers/promises';
import type { Finding } from '../../assessment/problems.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { AccessPolicy } from '../../framework/api/api-guard.ts';
import type { Relay } from '../../framework/api/api-standby.ts';
import { apiWarningsOf } from '../../framework/view/api-warnings.ts';
import type { Closure } from '../../framework/view/published-tls.ts';
import { type ClosableHttpTransport, createHttpTransport } from '../http/http-transport.ts';
import { type ApiCertificates, type ClusterIdentity, openApiCertificates } from './api-certificates.ts';
import { openApiTokens } from './api-tokens.ts';
import type { TokenPlace } from './token-file.ts';

/** The tokens and certificates of the API. They can all change while the scheduler runs. */
export interface ApiSecurity extends Pick<ApiCertificates, 'tlsOptions' | 'trust'> {
  readonly policy: () => Promise<AccessPolicy>;
  /** A cluster keeps its TLS if the option is forgotten, so the cluster record counts too. */
  followRecord(closure: () => Closure): void;
  readonly secureRelay: () => Relay | 'unverifiable' | null;
  warnings(): readonly Finding[];
  /** Begins to follow the files. Call it once the API's port is bound. */
  start(place: TokenPlace): Promise<void>;
  close(): Promise<void>;
}

export type ApiSecurityOptions = Parameters<typeof openApiTokens>[0] &
  Parameters<typeof openApiCertificates>[0] & { readonly tls: 'off' | 'required' | null };

const REFRESH_MS = 1_000;

/** Rejects with a `StartError` if a file cannot be used. */
export async function openApiSecurity(
  options: ApiSecurityOptions,
  parts: { readonly identity: () => ClusterIdentity | null; readonly clock: Clock; readonly log: Logger },
): Promise<ApiSecurity> {
  const { identity, clock, log } = parts;
  const tokens = await openApiTokens(options, clock);
  const certificates = await openApiCertificates(options, identity, clock);
  const stop = new AbortController();
  let following = Promise.resolve();
  let closure = (): Closure => 'open';
  let logged: readonly string[] = [];
  let peer: { readonly trust: string; readonly transport: ClosableHttpTransport } | null = null;

  const tlsState = (): AccessPolicy['tls'] => {
    if (options.tls === 'required') return 'required';

    const found = certificates.isClosed() ? 'closed' : closure();
    // Without the option, the cluster's own TLS stands for it.
    return options.tls === null && found === 'closed' ? 'required' : found;
  };
  const isClosed = (): boolean => ['closed', 'required'].includes(tlsState());
  const warnings = (): readonly Finding[] => apiWarningsOf(tokens.problems(), certificates.problems());
  const refresh = async (place: TokenPlace): Promise<void> => {
    await Promise.all([tokens.current(), certificates.refresh(), tokens.generate(place)]);
    const messages = warnings().map(({ message }) => String(message));
    for (const warning of messages) if (!logged.includes(warning)) log.warn('api', { warning });
    logged = messages;
  };
  const follow = async (place: TokenPlace): Promise<void> => {
    for await (const _ of setInterval(REFRESH_MS, null, { signal: stop.signal })) await refresh(place);
  };

  return {
    tlsOptions: certificates.tlsOptions,
    trust: certificates.trust,
    warnings,
    policy: async () => ({ tls: tlsState(), ...(await tokens.current()) }),
    followRecord(known) {
      closure = known;
    },
    secureRelay() {
      const options = certificates.peerTrust();
      if (options === null) return isClosed() ? 'unverifiable' : null;
      // Requests may still use the previous transport. Its connections close by themselves once they are idle.
      const trust = JSON.stringify(options);
      if (peer?.trust !== trust) peer = { trust, transport: createHttpTransport(options) };
      return peer.transport.relay;
    },
    async start(place) {
      await refresh(place);
      // Only the abort ends the loop, because `refresh` never rejects.
      following = follow(place).catch(() => undefined);
    },
    async close() {
      stop.abort();
      await following;
      await Promise.all([tokens.close(), peer?.transport.close()]);
    },
  };
}
