import { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Login } from '../../etcd/login.ts';
import type { createOldClient } from '../../etcd/old-client.ts';
import type { OldMember } from '../../framework/recovery/recovery-ports.ts';
import type { MOVE_KEYS } from '../../protocol/options/move-options.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { OldMembers } from '../../proxy/members/old-members.ts';
import { readClientIdentity } from './client-identity.ts';
import { createConnector } from './connector.ts';

export type MoveOptions = Pick<SchedulerOptions, (typeof MOVE_KEYS)[number]>;

/** The only holder of the old cluster's credentials (rule M7). */
export interface OldEtcd extends OldMembers {
  /** Keeps one connection to each member. */
  readonly member: (url: string) => Promise<OldMember>;
  close(): Promise<void>;
}

/** Never rejects: the files may be deleted after the move, and that must not keep a process from starting (rule H1). */
export async function openOldEtcd(options: MoveOptions, clock: Clock, login?: Login): Promise<OldEtcd> {
  const { identity, access } = await readIdentity(options).then(
    (read) => ({ identity: read.identity, access: { kind: 'tls', contextFor: () => read.context } as const }),
    (error: unknown) => {
      const why = `${describeError(error)}; correct the files of --move-from, and restart`;
      return { identity: null, access: { kind: 'none', why } as const };
    },
  );
  const connector = createConnector({ identity: () => identity, login });
  const accessTo: OldEtcd['accessTo'] = (url) => (url.startsWith('https:') ? access : { kind: 'plain' });
  const openEtcd = async (url: string): Promise<ReturnType<typeof createOldClient>> => {
    const way = accessTo(url);
    if (way.kind === 'none') throw new Error(way.why);
    return (await import('../../etcd/old-client.ts')).createOldClient(
      connector.etcd(url),
      clock,
      connector.http,
    );
  };
  const members = new Map<string, ReturnType<typeof openEtcd>>();
  return {
    urls: options.moveFrom ?? [],
    user: identity?.cert ? nameIn(identity.cert) : null,
    accessTo,
    openEtcd,
    etcdHttp: connector.http,
    member: (url) => {
      const member = members.get(url) ?? openEtcd(url);
      members.set(url, member);
      return member;
    },
    close: async () => {
      await Promise.allSettled([...members.values()].map(async (member) => (await member).close()));
      await connector.close();
    },
  };
}

/** Of several common names, Go takes the last. */
function nameIn(certificate: string): string | null {
  return [new X509Certificate(certificate).toLegacyObject().subject?.CN].flat().at(-1) ?? null;
}

async function readIdentity({ moveFromCaFile, moveFromCertificateFile, moveFromKeyFile }: MoveOptions) {
  const identity = await readClientIdentity({
    ca: { option: '--move-from-ca-file', path: moveFromCaFile },
    cert: { option: '--move-from-certificate-file', path: moveFromCertificateFile },
    key: { option: '--move-from-key-file', path: moveFromKeyFile },
  });
  return { identity, context: createSecureContext(identity) };
}
