import { MesosError } from './errors.ts';

/** Whether this HTTP status is a redirect. Mesos uses 307. */
export function isRedirect(status: number): boolean {
  return status === 301 || status === 302 || status === 303 || status === 307 || status === 308;
}

/**
 * Returns the URL that a redirect points to, without the request path. This is the leading master's base URL. Standby
 * masters redirect to `//host:port/master/api/v1/scheduler`, or to `//host:port` in older Mesos versions.
 * @param path the request path relative to `base`, such as `/api/v1/scheduler`
 * @throws MesosError `not-mesos` if the location does not look like a master URL
 */
export function redirectedBase(base: string, path: string, location: string | undefined): string {
  const url = location === undefined || location === '' ? null : URL.parse(location, base + path);
  if (url === null || (url.protocol !== 'http:' && url.protocol !== 'https:') || url.host === '') {
    throw notMesos(base, location);
  }
  const target = url.pathname.replace(/\/+$/, '');
  if (target === '') return url.origin;

  const [endpoint = ''] = path.split('?', 1);
  if (!target.endsWith(endpoint)) throw notMesos(base, location);
  return url.origin + target.slice(0, -endpoint.length);
}

function notMesos(base: string, location: string | undefined): MesosError {
  const where =
    location === undefined ? 'without a Location header' : `to ${JSON.stringify(location.slice(0, 200))}`;
  return new MesosError('not-mesos', `${base} redirected ${where}, so it is probably not a Mesos master`);
}
