import { formatBytes } from '../../base/quantities.ts';
import { alarmDefectOf } from '../../protocol/etcd-versions.ts';
import type { Hazard, OldSurvey } from '../../protocol/record/move.ts';
import { describeWeakerUser } from '../../protocol/released-sentences.ts';
import type { Spec } from '../observation.ts';
import type { Objection } from '../quorum.ts';

/* What a move would lose or expose, or whom it would lock out. Each refuses the cut-over until the operator accepts it (rule H3). */

const DEFAULT_REQUEST_BYTES = 1.5 * 1024 ** 2;
const FULL_SHARE = 0.9;

type Limits = Pick<Spec['etcd'], 'quotaBytes' | 'flags'>;

export function requestBytesMaxOf({ flags = '' }: Limits): number {
  return Number(/--max-request-bytes=(\d+)/.exec(flags)?.[1] ?? DEFAULT_REQUEST_BYTES);
}

export interface OldFacts extends Pick<OldSurvey, 'v2' | 'isDirect'> {
  readonly sizeBytes: number;
  readonly largestBytes?: number | undefined;
  readonly largestRevision?: string | undefined;
}

export function hazardsOf(
  { v2, isDirect, sizeBytes, largestBytes = 0, largestRevision }: OldFacts,
  limits: Limits,
): readonly Hazard[] {
  const hazards: Hazard[] = [];
  if (v2 === 'some' || v2 === 'unreadable') {
    const found =
      v2 === 'some' ? 'has keys of the v2 API' : 'may have keys of the v2 API (/v2/keys cannot be read)';
    hazards.push({
      name: 'v2-keys',
      message: `the old cluster ${found}, and they are not moved. Switch their clients to the v3 API first`,
    });
  }
  const limit = requestBytesMaxOf(limits);
  if (largestBytes > limit) {
    // The status and the timeline must not show the names of keys.
    const key =
      largestRevision === undefined ? '' : ` (the key that was written at revision ${largestRevision})`;
    hazards.push({
      name: 'large-values',
      message: `the largest value has ${formatBytes(largestBytes)}${key}, but the new cluster refuses requests above ${formatBytes(limit)}. Put the old cluster’s --max-request-bytes into --etcd-flags`,
    });
  }
  if (sizeBytes > limits.quotaBytes * FULL_SHARE) {
    hazards.push({
      name: 'little-room',
      message: `the data has ${formatBytes(sizeBytes)}, and the new cluster refuses writes at its quota of ${formatBytes(limits.quotaBytes)}. Raise --quota-backend-bytes, or compact and defragment the old cluster`,
    });
  }
  if (!isDirect) {
    hazards.push({
      name: 'indirect-addresses',
      message:
        'no address in --move-from is one that an old member advertises. A member with the cut-over’s alarm fails its health check, so a load balancer would close the only way to disarm the alarm. Give the members’ own addresses',
    });
  }
  return hazards;
}

/** @param versions those of the old members that have answered */
export function hazardsOfAlarm(versions: readonly string[], hasUsers: boolean): readonly Hazard[] {
  const [defect] = versions.flatMap((version) => alarmDefectOf(version) ?? []);
  if (!hasUsers || defect === undefined) return [];

  const message = `the cut-over leaves an alarm on the old cluster, which keeps all the data and runs ${defect}. Upgrade it to a release without this defect`;
  return [{ name: 'unchecked-rights', message }];
}

const NAMED_MAX = 8;

/** @param users the names under which proxies would have fewer rights than now. `null` is a proxy without a certificate. */
export function hazardsOfUsers(users: readonly (string | null)[]): readonly Hazard[] {
  return [...new Set(users)].slice(0, NAMED_MAX).map((user) => ({
    name: 'proxy-users',
    message: describeWeakerUser(user),
  }));
}

/** Whether the hazards name this user, or have no room for another name. */
export function coversUser(hazards: readonly Hazard[], user: string | null): boolean {
  const named = hazards.filter(({ name }) => name === 'proxy-users').map(({ message }) => message);
  return named.length >= NAMED_MAX || named.includes(describeWeakerUser(user));
}

export function objectionToHazards(hazards: readonly Hazard[], accepted: readonly string[]): Objection {
  const open = hazards.filter(({ name }) => !accepted.includes(name));
  if (open.length === 0) return null;
  return open.map(({ name, message }) => `${message}, or add --accept ${name}`).join('; ');
}
