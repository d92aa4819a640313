import type { Clock, HttpTransport, Logger } from '../../base/ports.ts';
import { createLogin } from '../../etcd/login.ts';
import type { ClientIdentity, EtcdEndpoint } from '../../etcd/port.ts';
import { type EtcdAccessOptions, endpointUrls } from '../../protocol/options/etcd-access-options.ts';
import { ROOT_USER } from '../../protocol/tls/authority.ts';
import { openRenewable } from '../machine/renewable.ts';
import { readPassword } from '../machine/secret-file.ts';
import { readClientIdentity } from './client-identity.ts';
import { createConnector } from './connector.ts';
import { EtcdAccessError } from './etcd-access-error.ts';
import { trustSystem } from './trusted-certificates.ts';

/** Holds the credentials for the etcd at `--endpoints`. */
export interface ExternalEtcd {
  readonly urls: readonly string[];
  /** For etcd's HTTP routes. */
  readonly http: HttpTransport;
  /**
   * Reads the files again, and returns what a gRPC client needs. Each result has its own token, because an etcd that
   * was restored hangs on a token from before. So replace a client whose calls time out.
   */
  readonly endpoint: (url: string) => Promise<EtcdEndpoint>;
  /** Like `endpoint`, but does not wait for the files. */
  readonly currentEndpoint: (url: string) => EtcdEndpoint;
  close(): Promise<void>;
}

interface Credentials {
  readonly identity: ClientIdentity;
  readonly password: string | null;
}

/** How soon a client that stays open notices new files. */
const REFRESH_MS = 10_000;

/** Checks the files, and does not connect yet. Rejects with a `StartError` or an {@link EtcdAccessError}. */
export async function openExternalEtcd(
  options: EtcdAccessOptions,
  clock: Clock,
  log: Pick<Logger, 'info' | 'warn'>,
): Promise<ExternalEtcd> {
  if (options.key !== null && options.cert === null)
    throw new EtcdAccessError('incomplete', '--key needs --cert');
  if (options.etcdUser !== null && options.etcdPasswordFile === null)
    throw new EtcdAccessError('incomplete', '--etcd-user needs --etcd-password-file');

  const urls = endpointUrls(options);
  if (options.cacert === null && urls.some((url) => url.startsWith('https:'))) trustSystem();

  const credentials = await openRenewable(
    {
      read: () => readCredentials(options),
      refreshMs: REFRESH_MS,
      onChange: () => log.info('the credentials for etcd have changed'),
      onProblem: (error) => log.warn('the last credentials for etcd stay in use', { error }),
    },
    clock,
  );
  const connector = createConnector({ identity: () => credentials.current().identity });

  const currentEndpoint = (url: string): EtcdEndpoint => {
    const login = createLogin(() => {
      const { password } = credentials.current();
      return password === null ? null : { user: options.etcdUser ?? ROOT_USER, password, voterUrl: null };
    }, clock);
    return { ...connector.etcd(url), login, logsInWithTls: true };
  };
  const endpoint = async (url: string): Promise<EtcdEndpoint> => {
    await credentials.refresh();
    return currentEndpoint(url);
  };

  return {
    urls,
    http: connector.http,
    endpoint,
    currentEndpoint,
    close: () => connector.close(),
  };
}

async function readCredentials({
  cacert,
  cert,
  key,
  etcdPasswordFile,
}: EtcdAccessOptions): Promise<Credentials> {
  const identity = await readClientIdentity({
    ca: { option: '--cacert', path: cacert },
    cert: { option: '--cert', path: cert },
    key: { option: '--key', path: key },
  });
  return { identity, password: etcdPasswordFile === null ? null : await readPassword(etcdPasswordFile) };
}
