import { hideCredentials } from '../base/hide-credentials.ts';
import { MesosError } from './errors.ts';

export interface MasterSource {
  /**
   * Returns the base URLs to try, in order and without a trailing slash, such as `http://10.0.0.1:5050`. The list is
   * empty if no master is currently known. Rejects with a {@link MesosError}.
   */
  next(signal: AbortSignal): Promise<readonly string[]>;
  /**
   * Resolves when the leader has changed since the last call to {@link next}, or when `signal` aborts. Never rejects.
   * Only sources that track the leader implement this method.
   */
  readonly changed?: (signal: AbortSignal) => Promise<void>;
}

const MASTER_PORT_DEFAULT = 5050;

/**
 * A source that always returns the same masters. They may include standbys, which redirect to the leader.
 * @param addresses one address, or several separated by commas
 * @throws MesosError `bad-master-address`
 */
export function createFixedMasterSource(addresses: string): MasterSource {
  const bases = parseMasterAddresses(addresses);
  return { next: () => Promise.resolve(bases) };
}

/**
 * Parses `host`, `host:5050`, `http://host:5050`, `https://host/mesos` and lists of them.
 * @throws MesosError `bad-master-address`
 */
export function parseMasterAddresses(addresses: string): readonly string[] {
  if (addresses.trim() === '') throw badAddress(addresses, 'it is empty');
  const bases = addresses.split(',').map((address) => parseMasterAddress(address.trim()));
  return [...new Set(bases)];
}

function parseMasterAddress(address: string): string {
  if (address === '') throw badAddress(address, 'one of the addresses in the list is empty');
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(address)?.[1]?.toLowerCase();
  if (scheme !== undefined && scheme !== 'http' && scheme !== 'https') {
    throw badAddress(address, `its scheme is ${scheme}`);
  }
  const url = parseUrl(scheme === undefined ? `http://${address}` : address);
  if (url === null)
    throw badAddress(address, 'expected a host, host:port or URL, with a port from 1 to 65535');
  if (url.port === '0') throw badAddress(address, 'its port is 0');
  if (url.username !== '' || url.password !== '') {
    throw badAddress(hideCredentials(address), 'an address must not contain credentials');
  }
  if (url.search !== '' || url.hash !== '') throw badAddress(address, 'it has a query or a fragment');
  const path = url.pathname.replace(/\/+$/, '');
  if (scheme !== undefined) return `${url.protocol}//${url.host}${path}`;
  if (path !== '') throw badAddress(address, 'an address with a path needs a scheme such as http://');
  // The URL parser drops port 80 as the HTTP default, but an explicit `:80` must be preserved.
  const port = /:0*80$/.test(address) ? '80' : url.port;
  return `http://${url.hostname}:${port === '' ? MASTER_PORT_DEFAULT : port}`;
}

function parseUrl(text: string): URL | null {
  return /\s/.test(text) ? null : URL.parse(text);
}

function badAddress(address: string, why: string): MesosError {
  return new MesosError(
    'bad-master-address',
    `${JSON.stringify(address)} is not a valid master address: ${why}`,
    {
      hint: 'Use host:port, http://host:port or https://host:port, separated by commas.',
    },
  );
}
