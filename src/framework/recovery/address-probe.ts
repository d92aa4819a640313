import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { peerUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import type { Members } from '../../protocol/members-port.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { AddressState } from '../../reconcile/recovery/requests.ts';
import type { RecoveryPorts } from './recovery-ports.ts';

export interface ProbePorts {
  readonly clock: Clock;
  readonly members: Pick<Members, 'status'>;
  readonly recovery: Pick<RecoveryPorts, 'probe'>;
}

const STATUS_MS = 1_000;

/** Checks whether a member is still running by probing its ports directly, without relying on Mesos. Never rejects. */
export async function probeAddresses(
  ports: ProbePorts,
  seat: Seat,
  clusterId: string | null,
  signal: AbortSignal,
): Promise<AddressState> {
  // The peer port reports the cluster ID even if etcd has no quorum or requires authentication.
  const peer = await ports.recovery.probe(`${peerUrlOf(seat)}/members`, signal);
  if (peer.kind === 'responds' && clusterId !== null && peer.clusterId === clusterId) return 'answers';
  if (
    peer.kind === 'responds' &&
    peer.publicKey !== undefined &&
    peer.publicKey === seat.tls?.grant?.publicKey
  )
    return 'answers';
  if (peer.kind === 'silent') return 'frozen';
  // Report `closed` only if the supervisor is gone too, because a running supervisor could start etcd again.
  return peer.kind !== 'unknown' && (await isSupervisorGone(ports, seat, signal)) ? 'closed' : 'unknown';
}

async function isSupervisorGone(
  { clock, members, recovery }: ProbePorts,
  seat: Seat,
  signal: AbortSignal,
): Promise<boolean> {
  const url = supervisorUrlOf(seat);
  const { kind } = await recovery.probe(`${url}/v1/status`, signal);
  if (kind !== 'responds') return kind === 'refused' || kind === 'foreign';
  try {
    const status = await withDeadline(clock, STATUS_MS, signal, (within) =>
      members.status(url, null, within),
    );
    return status.seat !== seat.id;
  } catch {
    return false;
  }
}
