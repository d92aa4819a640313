import type { PlanStatus, PublishedPlan } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { stageOf, type TlsStage } from '../../protocol/tls/member-tls.ts';
import type { Blocked } from '../../reconcile/decision.ts';
import { slotsOf } from '../../reconcile/pass.ts';
import { isRotating } from '../../reconcile/tls/authorities.ts';
import { rankOf } from '../../reconcile/tls/setups.ts';
import { stepName } from '../../reconcile/updates/update-target.ts';
import { type Phase, phaseOf, planOf, step } from './plan-parts.ts';

/** Builds the `tls` plan, with one phase for each round of restarts and each wait in between. */
export function tlsPlan(record: ClusterRecord, tls: TlsRecord, blocked: readonly Blocked[]): PublishedPlan {
  const waits = blocked.filter(({ code }) => code === 'tls-waits');
  const round = (name: string, what: string, isDone: (seat: Seat) => boolean): Phase =>
    phaseOf(
      name,
      'serial',
      slotsOf(record.size).map((slot) => step(stepName(slot), statusOf(record, slot, isDone), what)),
    );
  const phases = [...(isRotating(tls) ? rotationPhases(tls, round) : []), ...switchPhases(tls, round)];
  const current = phases.find(({ status }) => status !== 'COMPLETE');
  const [wait] = waits;
  const explained = (phase: Phase): Phase => {
    if (phase !== current) {
      const isLater = current !== undefined && phases.indexOf(phase) > phases.indexOf(current);
      const pending = phase.steps.map((one) =>
        one.status === 'COMPLETE' ? one : { ...one, status: PENDING },
      );
      return isLater ? phaseOf(phase.name, 'serial', pending) : phase;
    }
    const told = phase.steps.map((one) =>
      one.status === 'COMPLETE' || wait === undefined ? one : { ...one, message: wait.message },
    );
    return phaseOf(phase.name, 'serial', told);
  };
  return planOf('tls', 'serial', phases.map(explained));
}

const PENDING: PlanStatus = 'PENDING';

type Round = (name: string, what: string, isDone: (seat: Seat) => boolean) => Phase;

function statusOf(
  { seats, disruption }: ClusterRecord,
  slot: string,
  isDone: (seat: Seat) => boolean,
): PlanStatus {
  const seat = seats.find((one) => one.slot === slot && one.lost === null);
  if (seat === undefined) return 'PENDING';
  const { tls } = seat;
  if (disruption?.seat !== seat.id || disruption.change === undefined || tls === undefined)
    return isDone(seat) ? 'COMPLETE' : 'PENDING';
  const { from, to } = disruption.change;
  if (!isDone({ ...seat, tls: { ...tls, ...to } })) return 'PENDING';
  if (isDone({ ...seat, tls: { ...tls, ...from } })) return 'COMPLETE';
  return disruption.begun ? 'STARTED' : 'STARTING';
}

function switchPhases({ wanted, keepsOldScheme }: TlsRecord, round: Round): Phase[] {
  const isOn = wanted === 'required';
  const [old, next] = isOn ? ['http', 'https'] : ['https', 'http'];
  const stages: readonly [TlsStage, TlsStage, TlsStage] = isOn
    ? ['clients', 'peers', 'closed']
    : ['peers', 'clients', 'open'];
  const reached = (stage: TlsStage) => (seat: Seat) =>
    (rankOf(stageOf(seat)) - rankOf(stage)) * (isOn ? 1 : -1) >= 0;
  const move = keepsOldScheme
    ? step('move-clients', 'WAITING', `move all clients to ${next}, then run etcd-mesos tls close`)
    : step('move-clients', 'COMPLETE', `clients use ${next}`);
  return [
    round(`serve-${next}`, `the client port serves ${next}`, reached(stages[0])),
    round('switch-peers', `the peer port uses ${next}`, reached(stages[1])),
    phaseOf('clients', 'serial', [move]),
    round(`close-${old}`, `the client port refuses ${old}`, reached(stages[2])),
  ];
}

function rotationPhases({ authorities, wantsAuthority, dropsOld }: TlsRecord, round: Round): Phase[] {
  const id = wantsAuthority ? '' : (authorities.at(-1)?.id ?? '');
  const trusts = (isRight: (trusted: readonly string[]) => boolean) => (seat: Seat) =>
    stageOf(seat) === 'open' || isRight(seat.tls?.trusted ?? []);
  const isRenewed = dropsOld && !wantsAuthority;
  return [
    round(
      'trust-both',
      'the member trusts the new authority too',
      trusts((trusted) => trusted.includes(id)),
    ),
    phaseOf('renew', 'serial', [
      step(
        'renew-certificates',
        isRenewed ? 'COMPLETE' : 'STARTED',
        'the new authority signs all certificates',
      ),
    ]),
    round(
      'drop-old',
      'the member trusts only the new authority',
      trusts((trusted) => trusted.join() === id),
    ),
  ];
}
