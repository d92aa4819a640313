/*
 * What a proxy says about itself when it asks a scheduler for the endpoints. That request needs no token, because a
 * proxy without a valid one must be heard too. So a report has no free text, and only operators ever act on it.
 */

/** Has the proxy's random ID. If the proxy cannot serve, a space and a {@link CutOffCause} follow. */
export const PROXY_REPORT_HEADER = 'x-etcd-mesos-proxy';

export type CutOffCause = 'no-token' | 'no-certificate' | 'no-member' | 'client-ports';

export interface ProxyReport {
  readonly id: string;
  /** A later release may have other causes. */
  readonly cause: string | null;
}

export function encodeProxyReport(id: string, cause: CutOffCause | null): string {
  return cause === null ? id : `${id} ${cause}`;
}

export function parseProxyReport(header: string | undefined): ProxyReport | null {
  const [, id, cause = null] = /^([\w-]{1,64})(?: ([a-z-]{1,32}))?$/.exec(header ?? '') ?? [];
  return id === undefined ? null : { id, cause };
}
