import { jsonOf } from '../../base/body.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import { certificateAnswerSchema, createKeyPair, TLS_PATHS } from '../../protocol/api/tls.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { ROOT_USER } from '../../protocol/tls/authority.ts';
import { readPassword } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';
import type { SchedulerClient } from './scheduler-client.ts';

/** With these, a command is etcd's user root. At most one of them is set. */
export interface OperatorCredentials {
  /** If set, connect with TLS, even to a member whose published URL is still plain. The key is only in memory. */
  readonly identity: ClientIdentity | null;
  readonly password: string | null;
}

const LIFETIME_MS = 6 * 3_600_000;

/** While a switch restarts the members, only the plain scheme is sure to reach all of them. */
export function needsCertificate(tls: PublishedView['tls']): boolean {
  return tls?.servesTls === true && !(tls.servesPlain && tls.isChanging);
}

/**
 * Gets what a command needs to reach etcd itself. A certificate takes a token with the role `destroy`. Rejects with a
 * `SchedulerClientError` or a {@link StartError}.
 * @param passwordFile the value of `--etcd-password-file`
 */
export async function operatorCredentials(
  api: SchedulerClient,
  { tls, authentication }: Pick<PublishedView, 'tls' | 'authentication'>,
  passwordFile?: string,
): Promise<OperatorCredentials> {
  if (needsCertificate(tls)) {
    const { key, publicKey } = createKeyPair();
    const request = { name: ROOT_USER, publicKey, lifetimeMs: LIFETIME_MS, allowRoot: true, transient: true };
    const { ca, certificate } = certificateAnswerSchema.parse(
      jsonOf(await api.post(TLS_PATHS.issue, request)),
    );
    return { identity: { ca, cert: certificate, key }, password: null };
  }
  // etcd refuses a login while its authentication is off.
  if (authentication !== true) return { identity: null, password: null };
  if (passwordFile !== undefined) return { identity: null, password: await readPassword(passwordFile) };
  throw new StartError(
    'secret-unreadable',
    'etcd’s authentication is enabled, so the password of root is needed',
    {
      hint: 'Add --etcd-password-file.',
    },
  );
}
