import * as z from 'zod';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { uint64Text } from '../../protocol/identifiers.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Members } from '../../protocol/members-port.ts';
import { type ReadReport, readReportOf } from '../../protocol/serving.ts';
import { readJson } from '../read-json.ts';
import type { MemberAddress } from './address.ts';

/** What a member says about itself. `cluster`, `slot`, `seat` and `epoch` are `null` if etcd was asked directly. */
export interface MemberReport {
  readonly cluster: string | null;
  readonly slot: string | null;
  readonly seat: string | null;
  /**
   * The latest epoch that has begun, as far as the supervisor knows. The member's data may be from an earlier epoch.
   */
  readonly epoch: number | null;
  /** The etcd cluster ID of the data in that epoch, or `null` if the member has none yet. */
  readonly clusterId: string | null;
  readonly revision: bigint;
  readonly health: Health;
  /** How long ago the supervisor observed `health`. */
  readonly ageMs: number;
  readonly reads: ReadReport;
}

/** `quorum` means that a linearizable read has succeeded. `leader` only means that the member knows a leader. */
export type Health = 'quorum' | 'leader' | 'no-leader' | 'learner' | 'defragmenting' | 'bad-data' | 'down';

export const knowsLeader = ({ health }: MemberReport): boolean => health === 'quorum' || health === 'leader';

interface AskPorts {
  readonly clock: Clock;
  readonly members: Pick<Members, 'status'>;
  readonly transport: HttpTransport;
}

/** Asks the member's supervisor. Asks etcd itself only if DNS has not named a supervisor. */
export async function askMember(
  ports: AskPorts,
  { supervisor, client }: MemberAddress,
  signal: AbortSignal,
): Promise<MemberReport> {
  if (supervisor !== null) return reportOf(await ports.members.status(supervisor, null, signal));
  const request = { method: 'POST', url: `${client}/v3/maintenance/status`, body: '{}', signal } as const;
  const { header, leader, isLearner } = await readJson(ports.transport, request, etcdStatusSchema);
  const hasPassed = leader !== '0' && !isLearner && (await passesRead(ports, client, signal));
  const asVoter = leader === '0' ? 'no-leader' : hasPassed ? 'quorum' : 'leader';
  return {
    ...{ cluster: null, slot: null, seat: null, epoch: null },
    clusterId: BigInt(header.cluster_id).toString(16),
    revision: BigInt(header.revision),
    health: isLearner ? 'learner' : asVoter,
    ageMs: 0,
    reads: {
      process: isLearner ? null : client,
      isBusy: false,
      passAgeMs: hasPassed ? 0 : null,
      appliedIndex: null,
    },
  };
}

/** The read must end well before the whole check times out. */
const READ_MS_MAX = 1_500;

/** Counts an unused key, as a supervisor does. etcd checks the user only after a quorum has confirmed the read. */
async function passesRead(
  { clock, transport }: AskPorts,
  client: string,
  signal: AbortSignal,
): Promise<boolean> {
  const request = {
    method: 'POST',
    url: `${client}/v3/kv/range`,
    body: '{"key":"AA==","count_only":true}',
  } as const;
  try {
    await withDeadline(clock, READ_MS_MAX, signal, (within) =>
      readJson(transport, { ...request, signal: within }, z.object({})),
    );
    return true;
  } catch (error) {
    return describeError(error).includes('user name is empty');
  }
}

/** etcd's JSON gateway omits fields that have their default value. */
const etcdStatusSchema = z.object({
  header: z.object({ cluster_id: uint64Text, revision: uint64Text.default('0') }),
  leader: uint64Text.default('0'),
  isLearner: z.boolean().default(false),
});

function reportOf(status: MemberStatus): MemberReport {
  const { cluster, slot, seat, identity, fence, probe } = status;
  const epoch = Math.max(fence.epoch, identity?.epoch ?? 0);
  return {
    ...{ cluster, slot, seat, epoch },
    clusterId: identity?.epoch === epoch ? (probe?.clusterId ?? identity.clusterId) : null,
    revision: BigInt(probe?.revision ?? 0),
    health: healthOf(status),
    ageMs: probe?.ageMs ?? 0,
    reads: readReportOf(status),
  };
}

function healthOf({ phase, dataProblem, busy, needsUser, probe }: MemberStatus): Health {
  if (dataProblem !== null || probe?.alarms.some(isCorruptionOf(probe.memberId)) === true) return 'bad-data';
  if (phase !== 'running') return 'down';
  if (busy !== null) return 'defragmenting';
  if (needsUser?.quorum === true) return 'quorum';
  if (probe === null) return needsUser === null ? 'down' : 'no-leader';
  if (probe.isLearner) return 'learner';
  if (probe.leaderId === null) return 'no-leader';
  return probe.confirmedMembers === null ? 'leader' : 'quorum';
}

const isCorruptionOf =
  (member: string) =>
  ({ memberId, alarm }: { readonly memberId: string; readonly alarm: string }): boolean =>
    alarm === 'CORRUPT' && memberId === member;
