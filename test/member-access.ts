import { createPrivateKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { INHERITED_FILE } from '../src/base/ports.ts';
import { createLogin } from '../src/etcd/login.ts';
import type { ClientIdentity, EtcdEndpoint } from '../src/etcd/port.ts';
import { readProcessTable } from '../src/local/containers/process-table.ts';
import { keyPem } from '../src/protocol/tls/self-signed.ts';
import { clock } from './wait.ts';

/** How long a member's identity is used before it is read again. */
const CACHE_MS = 500;

let rootPassword: string | null = null;
const login = createLogin(
  () => (rootPassword === null ? null : { password: rootPassword, voterUrl: null }),
  clock,
);

/** Lets all endpoints log in to a cluster that has authentication but no TLS. */
export function useRootPassword(password: string | null): void {
  rootPassword = password;
}

/**
 * Returns an endpoint with root's rights for a member on this machine, open or closed. Like an administrator on the
 * agent, it borrows the supervisor's certificate from the volume and etcd's key, and so needs no scheduler.
 */
export function endpointAt(url: string): EtcdEndpoint {
  return { url, identity: () => cachedIdentityAt(url), login };
}

const cache = new Map<string, { readonly identity: ClientIdentity | null; readonly readAtMs: number }>();

/** Returns the same object until the identity changes, because clients reconnect when they get another. */
function cachedIdentityAt(url: string): ClientIdentity | null {
  const { identity: known = null, readAtMs = Number.NEGATIVE_INFINITY } = cache.get(url) ?? {};
  if (clock.monotonicMs() - readAtMs < CACHE_MS) return known;
  const found = identityAt(url) ?? known;
  const identity = JSON.stringify(found) === JSON.stringify(known) ? known : found;
  // A member that is not running yet is looked for again at once.
  if (identity !== null) cache.set(url, { identity, readAtMs: clock.monotonicMs() });
  return identity;
}

/** Where root finds the plain key of a running etcd. */
export const keyFileOf = (pid: number): string => INHERITED_FILE.replace('self', String(pid));

const lastPids = new Map<string, number>();

/** On a busy machine, searching all processes blocks a test for so long that its requests miss their deadlines. */
function* candidatesFor(url: string): Generator<number> {
  const last = lastPids.get(url);
  if (last !== undefined) yield last;
  yield* readProcessTable().keys();
}

function identityAt(url: string): ClientIdentity | null {
  for (const pid of candidatesFor(url)) {
    try {
      const args = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      const flag = (name: string) => args.find((arg) => arg.startsWith(name))?.slice(name.length);
      if (flag('--listen-client-urls=')?.split(',').includes(url) !== true) continue;
      lastPids.set(url, pid);
      const file = join(`/proc/${pid}/root`, dirname(flag('--cert-file=') ?? ''), 'credentials.json');
      const { held } = JSON.parse(readFileSync(file, 'utf8')) as { held: string };
      const { certificates, ca } = JSON.parse(held) as { certificates: { client: string }; ca: string };
      const keyFile = flag('--key-file=') ?? '';
      // A member of release 0.10 has the key on its volume.
      const keyPath = keyFile === INHERITED_FILE ? keyFileOf(pid) : join(`/proc/${pid}/root`, keyFile);
      return { key: keyPem(createPrivateKey(readFileSync(keyPath))), cert: certificates.client, ca };
    } catch {
      // The process has ended, or its volume is gone.
    }
  }
  return null;
}
