import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/* The set-up that the README's `init` makes: --tls=required, tokens with roles, and clients behind a proxy. */

export const ADMIN_TOKEN = 'the-token-of-the-administrator';
export const PROXY_TOKEN = 'the-token-of-the-proxy';

export interface TokenFiles {
  /** Holds {@link ADMIN_TOKEN}, which has the role `destroy`. */
  readonly tokenFile: string;
  /** Holds {@link PROXY_TOKEN}, whose etcd user is `kubernetes`. */
  readonly proxyTokenFile: string;
  readonly rolesFile: string;
}

/** Writes the roles file and its two tokens. Those that exist already are kept. */
export function writeTokens(directory: string): TokenFiles {
  const write = (name: string, text: string): string => {
    const file = join(directory, name);
    if (!existsSync(file)) writeFileSync(file, `${text}\n`, { mode: 0o600 });
    return file;
  };
  return {
    tokenFile: write('admin.token', ADMIN_TOKEN),
    proxyTokenFile: write('proxy.token', PROXY_TOKEN),
    rolesFile: write('roles', `${ADMIN_TOKEN} admin destroy\n${PROXY_TOKEN} kubernetes proxy`),
  };
}

export const ZOOKEEPER_LOGIN = { user: 'etcd', password: 'secret' };

/** Returns the options that a new cluster needs if its state is in ZooKeeper. */
export function keysForZooKeeper(directory: string): readonly string[] {
  const login = join(directory, 'zk.auth');
  writeFileSync(login, `${ZOOKEEPER_LOGIN.user}:${ZOOKEEPER_LOGIN.password}\n`, { mode: 0o600 });
  return [`--zk-auth-file=${login}`, `--order-key-file=${join(directory, 'order-key.pem')}`];
}

/** The scheduler's options as environment variables, so that a test's flags override them. */
export const closedWith = ({ rolesFile }: TokenFiles): Readonly<Record<string, string>> => ({
  ETCD_MESOS_TLS: 'required',
  ETCD_MESOS_API_ROLES_FILE: rolesFile,
});
