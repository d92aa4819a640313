import { checkHistory, type HistoryVerdict } from '../../backup/follow/history-check.ts';
import { type HistoryEnd, readHistoryEnd } from '../../backup/follow/history-end.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { formatBytes } from '../../base/quantities.ts';
import { openChannel } from '../../etcd/client.ts';
import { createHistoryClient } from '../../etcd/history-client.ts';
import { confirmMethod, statusMethod } from '../../etcd/messages.ts';
import { type EtcdEndpoint, EtcdError } from '../../etcd/port.ts';
import { ETCD_QUOTA_DEFAULT_BYTES, fetchQuotaMetric, quotaMethod } from '../../etcd/quota.ts';
import { createUndoClient } from '../../etcd/undo-client.ts';
import type { EtcdAccessOptions } from '../../protocol/options/etcd-access-options.ts';
import type { MemberSpace } from '../../undo/refusals.ts';
import { UndoError } from '../../undo/undo-error.ts';
import { probeEtcd } from '../http/etcd-probe.ts';
import { type ExternalEtcd, openExternalEtcd } from '../http/external-etcd.ts';
import { createLogger } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import type { UndoTarget } from './undo.ts';

const REQUEST_MS_MAX = 5_000;
/** Each request here has a deadline of its own. */
const NO_ABORT = new AbortController().signal;

/** Connects to the etcd at `--endpoints`, and asks it for what a scheduler would know (rule F5). */
export async function openExternalTarget(
  options: EtcdAccessOptions,
  remark: (text: string) => void,
): Promise<UndoTarget> {
  const clock = createSystemClock();
  const etcd = await openExternalEtcd(options, clock, createLogger({ level: 'silent' }));
  const found = await probeEtcd(etcd, clock, NO_ABORT);
  if (found.kind === 'away') throw notServing(found.reason);

  const urls = found.members.map(({ url }) => url);
  const endpoints = await Promise.all(urls.map(etcd.endpoint));
  const client = createUndoClient(endpoints, clock);
  let hasAssumedQuota = false;

  const view: UndoTarget['view'] = async () => {
    const members = await readMembers(endpoints, etcd, clock);
    if (!hasAssumedQuota && members.some(({ quotaBytes }) => quotaBytes === null)) {
      hasAssumedQuota = true;
      remark(
        `etcd does not tell its quota, so its default of ${formatBytes(ETCD_QUOTA_DEFAULT_BYTES)} is assumed.`,
      );
    }
    return {
      archive: null,
      members: members.map((member) => ({
        ...member,
        quotaBytes: member.quotaBytes ?? ETCD_QUOTA_DEFAULT_BYTES,
      })),
    };
  };

  return {
    name: `${found.clusterId} at ${urls.join(', ')}`,
    client,
    view,
    notify: null,
    oversight: {
      kind: 'external',
      checkContinuity: async ({ archive, signal }, epoch) =>
        await checkAnyMember(endpoints, await readHistoryEnd(archive, epoch, signal), clock, signal),
    },
    close: async () => {
      client.close();
      await etcd.close();
    },
  };
}

async function checkAnyMember(
  endpoints: readonly EtcdEndpoint[],
  end: HistoryEnd,
  clock: Clock,
  signal: AbortSignal,
): Promise<HistoryVerdict> {
  const problems: string[] = [];
  for (const endpoint of endpoints) {
    const client = createHistoryClient(endpoint, clock);
    try {
      return await checkHistory(client, end, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof EtcdError)) throw error;
      problems.push(error.message);
    } finally {
      client.close();
    }
  }
  throw notServing(problems.join('; '));
}

/** Leaves out the members that do not answer, unless none does. */
async function readMembers(
  endpoints: readonly EtcdEndpoint[],
  etcd: ExternalEtcd,
  clock: Clock,
): Promise<MemberSpace[]> {
  const members: MemberSpace[] = [];
  const problems: string[] = [];
  for (const answer of await Promise.allSettled(
    endpoints.map((endpoint) => readSpace(endpoint, etcd, clock)),
  )) {
    if (answer.status === 'fulfilled') members.push(answer.value);
    else problems.push(describeError(answer.reason));
  }

  if (members.length === 0) throw notServing(problems.join('; '));
  return members;
}

async function readSpace(endpoint: EtcdEndpoint, { http }: ExternalEtcd, clock: Clock): Promise<MemberSpace> {
  const { call, close } = openChannel(endpoint, clock);
  try {
    // A status request would not wait for a slow login.
    await call(confirmMethod, null, NO_ABORT, REQUEST_MS_MAX);
    const { dbSizeBytes, dbSizeInUseBytes } = await call(statusMethod, null, NO_ABORT, REQUEST_MS_MAX);

    let { quotaBytes } = await call(quotaMethod, null, NO_ABORT, REQUEST_MS_MAX);
    // With --listen-client-http-urls, as K3s has it, this port serves no metrics.
    quotaBytes ??= await withDeadline(clock, REQUEST_MS_MAX, NO_ABORT, (signal) =>
      fetchQuotaMetric(http, endpoint.url, signal),
    ).catch(() => null);
    return { dbSizeBytes, dbSizeInUseBytes, quotaBytes };
  } finally {
    close();
  }
}

function notServing(reason: string): UndoError {
  return new UndoError('not-serving', `the cluster at --endpoints is not serving: ${reason}`, {
    hint: 'Check it with `etcdctl endpoint health`.',
  });
}
