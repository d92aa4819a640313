import { type EtcdBackend, pairsOf } from '../backend/backend.ts';
import { AUTH_BUCKETS } from '../backend/copy-buckets.ts';
import type { BoltWriter } from '../bolt/writer.ts';

type AuthVersion = Pick<EtcdBackend, 'authRevision' | 'isAuthEnabled'>;

/** A backend's users, roles and authentication flag. Changes to these do not appear in the archive's log. */
export interface AuthState extends AuthVersion {
  readonly buckets: readonly { readonly name: Buffer; readonly pairs: ReadonlyMap<string, Buffer> }[];
}

export async function readAuthState({
  database,
  authRevision,
  isAuthEnabled,
}: EtcdBackend): Promise<AuthState> {
  const buckets: AuthState['buckets'][number][] = [];
  for (const name of AUTH_BUCKETS) {
    const bucket = (await database.root.bucket(name)) ?? undefined;
    buckets.push({ name, pairs: await pairsOf(bucket, String(name)) });
  }
  return { authRevision, isAuthEnabled, buckets };
}

export function writeAuthState(writer: BoltWriter, { buckets }: AuthState): void {
  for (const { name, pairs } of buckets) {
    writer.begin(name);
    for (const [key, value] of pairs) writer.append(Buffer.from(key, 'latin1'), value);
  }
}

/**
 * Compares two states of the same cluster. etcd increments the auth revision when authentication is disabled, but not
 * when it is enabled. At equal revisions, the enabled state is therefore the newer one.
 */
export function hasNewerAuth(one: AuthVersion, other: AuthVersion): boolean {
  if (one.authRevision !== other.authRevision) return one.authRevision > other.authRevision;
  return one.isAuthEnabled && !other.isAuthEnabled;
}
