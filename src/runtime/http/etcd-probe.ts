import { orAborted } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { confirmRootMethod } from '../../etcd/auth-calls.ts';
import { logIn, openChannel } from '../../etcd/client.ts';
import { isUnimplemented } from '../../etcd/error-texts.ts';
import { statusMethod } from '../../etcd/messages.ts';
import type { EtcdEndpoint, EtcdStatus } from '../../etcd/port.ts';
import { findEndpointMistake, notEtcd } from './endpoint-mistakes.ts';
import { EtcdAccessError } from './etcd-access-error.ts';
import type { ExternalEtcd } from './external-etcd.ts';

export interface ServingMember {
  readonly url: string;
  readonly status: EtcdStatus;
}

export type ProbeResult =
  /** `members` has the endpoints that have a quorum and accept us. It is not empty. */
  | { readonly kind: 'serving'; readonly clusterId: string; readonly members: readonly ServingMember[] }
  | { readonly kind: 'away'; readonly reason: string };

interface ProbedEndpoint {
  readonly url: string;
  readonly status: EtcdStatus | null;
  /** Why it does not serve, or `null` if it does. */
  readonly problem: string | null;
}

const CALL_MS_MAX = 5_000;

/** Tries every endpoint once. Rejects with an {@link EtcdAccessError} if the options are wrong for any of them. */
export async function probeEtcd(etcd: ExternalEtcd, clock: Clock, signal: AbortSignal): Promise<ProbeResult> {
  const probed = await Promise.all(etcd.urls.map((url) => probeEndpoint(url, etcd, clock, signal)));
  signal.throwIfAborted();

  const clusters = new Map<string, string>();
  const members: ServingMember[] = [];
  for (const { url, status, problem } of probed) {
    if (status === null) continue;
    clusters.set(status.clusterId, `${url} is in cluster ${status.clusterId}`);
    if (problem === null) members.push({ url, status });
  }

  if (clusters.size > 1) {
    const list = [...clusters.values()].join(', and ');
    throw new EtcdAccessError('several-clusters', `--endpoints names more than one cluster: ${list}`, {
      hint: 'Name only members of one cluster.',
    });
  }

  if (members[0] !== undefined) return { kind: 'serving', clusterId: members[0].status.clusterId, members };
  return { kind: 'away', reason: probed.map(({ url, problem }) => `${url}: ${problem}`).join('; ') };
}

async function probeEndpoint(
  url: string,
  etcd: ExternalEtcd,
  clock: Clock,
  signal: AbortSignal,
): Promise<ProbedEndpoint> {
  const endpoint = await etcd.endpoint(url);
  let status: EtcdStatus | null;
  try {
    status = await statusWithoutLogin(endpoint, clock, signal);
  } catch (error) {
    const mistake = await findEndpointMistake(endpoint, { http: etcd.http, clock, signal });
    if (mistake !== null) throw mistake;
    if (isUnimplemented(error)) throw notEtcd(url);
    return { url, status: null, problem: describeError(error) };
  }

  if (status !== null && /^3\.[0-3]\./.test(status.version))
    throw new EtcdAccessError('too-old', `${url} runs etcd ${status.version}, but 3.4 or later is needed`);
  if (status?.leaderId === null) return { url, status, problem: 'the member has no leader' };

  try {
    return { url, status: await statusAsRoot(endpoint, clock, signal), problem: null };
  } catch (error) {
    const mistake = findUserMistake(endpoint, error);
    if (mistake !== null) throw mistake;
    // kine, which gives K3s an SQL database, has a status and little else of etcd's API.
    if (isUnimplemented(error)) throw notEtcd(url);
    return { url, status, problem: describeError(error) };
  }
}

/** Needs no quorum. Returns `null` if etcd tells its status only to a user. */
async function statusWithoutLogin(
  endpoint: EtcdEndpoint,
  clock: Clock,
  signal: AbortSignal,
): Promise<EtcdStatus | null> {
  const { call, close } = openChannel({ ...endpoint, login: undefined }, clock);
  try {
    return await call(statusMethod, null, signal, CALL_MS_MAX);
  } catch (error) {
    if (hasCode(error, 'needs-user', 'denied')) return null;
    throw error;
  } finally {
    close();
  }
}

async function statusAsRoot(endpoint: EtcdEndpoint, clock: Clock, signal: AbortSignal): Promise<EtcdStatus> {
  // A channel logs in only when etcd refuses a call, and does not tell why its login has failed.
  let attempt: Promise<string | null> = Promise.resolve(null);
  void endpoint.login?.renew(endpoint.url, null, (secret) => {
    attempt = logIn(endpoint, secret, clock);
    return attempt;
  });
  await orAborted(signal, attempt);

  const { call, close } = openChannel(endpoint, clock);
  try {
    await call(confirmRootMethod, null, signal, CALL_MS_MAX);
    return await call(statusMethod, null, signal, CALL_MS_MAX);
  } finally {
    close();
  }
}

function findUserMistake({ url, login }: EtcdEndpoint, error: unknown): EtcdAccessError | null {
  if (hasCode(error, 'wrong-password')) {
    return new EtcdAccessError('wrong-password', `${url} refuses the user or the password`, {
      hint: 'Check --etcd-user, whose default is root, and the content of --etcd-password-file.',
    });
  }
  if (!hasCode(error, 'needs-user', 'denied')) return null;

  let finding = 'no user was given';
  if (login?.hasPassword() === true) finding = 'the user in --etcd-user lacks the role root';
  else if (hasCode(error, 'denied'))
    finding = 'the name in the client certificate is no user with the role root';
  return new EtcdAccessError('no-rights', `${url} has authentication, and ${finding}`, {
    hint: 'Name a user with the role root, with --etcd-user and --etcd-password-file, or as the common name of --cert.',
  });
}
