/*
 * A tarball's URI may contain `user:password@`. The cluster record stores the URI without that part, and the scheduler
 * adds it again when it launches a task.
 */

const USER_INFO = /^([a-z]+:\/\/)([^/?#]*@)/i;
const SERVER = /^[a-z]+:\/\/[^/?#]*/i;

export function withoutCredentials(uri: string): string {
  return uri.replace(USER_INFO, '$1');
}

/**
 * Adds the credentials that `uri` was configured with. If those are unknown, adds the first credentials for the same
 * scheme, host and port. A URI that already has credentials, as earlier releases stored it, matches nothing.
 * @param privateUris the URIs with credentials that the scheduler knows
 */
export function withCredentials(uri: string, privateUris: readonly string[]): string {
  const server = SERVER.exec(uri)?.[0];
  const known =
    privateUris.find((other) => withoutCredentials(other) === uri) ??
    privateUris.find((other) => SERVER.exec(withoutCredentials(other))?.[0] === server);
  const userInfo = USER_INFO.exec(known ?? '')?.[2] ?? '';
  return uri.replace('://', () => `://${userInfo}`);
}
