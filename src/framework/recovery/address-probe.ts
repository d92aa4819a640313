import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { peerUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import type { Members } from '../../protocol/members-port.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { peerSchemeOf } from '../../protocol/tls/member-tls.ts';
import type { AddressState } from '../../reconcile/recovery/requests.ts';
import type { PortAnswer, RecoveryPorts } from './recovery-ports.ts';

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
  const peer = await probePeerPort(ports, seat, signal);
  if (peer.kind === 'responds' && peer.publicKey !== undefined) {
    const granted = seat.tls?.grant?.publicKey;
    if (granted === undefined) return 'listens';
    if (granted === peer.publicKey) return 'answers';
  }
  if (peer.kind === 'responds' && clusterId !== null && peer.clusterId === clusterId) return 'answers';
  if (peer.kind === 'silent') return 'frozen';
  // Report `closed` only if the supervisor is gone too, because a running supervisor could start etcd again.
  return peer.kind === 'unknown' ? 'unknown' : await probeSupervisorPort(ports, seat, signal);
}

/** The peer port reports the cluster ID even if etcd has no quorum or requires authentication. */
async function probePeerPort({ recovery }: ProbePorts, seat: Seat, signal: AbortSignal): Promise<PortAnswer> {
  const answer = await recovery.probe(`${peerUrlOf(seat)}/members`, signal);
  if (answer.kind !== 'foreign' || seat.tls === undefined) return answer;
  // During a switch, etcd may still run with the other scheme.
  const stage = peerSchemeOf(seat) === 'https' ? 'open' : 'closed';
  return await recovery.probe(`${peerUrlOf({ ...seat, tls: { stage } })}/members`, signal);
}

async function probeSupervisorPort(
  { clock, members, recovery }: ProbePorts,
  seat: Seat,
  signal: AbortSignal,
): Promise<AddressState> {
  const url = supervisorUrlOf(seat);
  const { kind } = await recovery.probe(`${url}/v1/status`, signal);
  if (kind === 'unknown') return 'unknown';
  if (kind !== 'responds') return kind === 'silent' ? 'listens' : 'closed';
  try {
    const status = await withDeadline(clock, STATUS_MS, signal, (within) =>
      members.status(url, null, within),
    );
    return status.seat === seat.id ? 'listens' : 'closed';
  } catch {
    return 'listens';
  }
}
