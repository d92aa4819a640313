import { command, readMessage, sentences } from '../../base/message.ts';
import type { PlanStatus, PublishedPlan } from '../../protocol/api/view.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { type TlsSetup, type TlsStage, withoutMarks } from '../../protocol/tls/member-tls.ts';
import type { Observation } from '../../reconcile/observation.ts';
import { slotsOf } from '../../reconcile/pass.ts';
import { isRotating, lockOutNotice } from '../../reconcile/tls/authorities.ts';
import { isSameSetup, rankOf, setupAt, setupOf } from '../../reconcile/tls/setups.ts';
import { stepName } from '../../reconcile/updates/update-target.ts';
import { type Phase, phaseOf, planOf, type Step, step } from './plan-parts.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

/** Builds the `tls` plan, with one phase for each round of restarts and each wait in between. */
export function tlsPlan(
  record: ClusterRecord,
  tls: TlsRecord,
  { observation, decision }: Pick<SchedulerSnapshot, 'observation' | 'decision'>,
): PublishedPlan {
  const round: Round = (name, what, isDone) =>
    phaseOf(
      name,
      'serial',
      slotsOf(record).map((slot) => step(stepName(slot), statusOf(record, observation, slot, isDone), what)),
    );
  const phases = [
    ...(isRotating(tls) ? rotationPhases(tls, round) : reloadPhases(tls, round)),
    ...switchPhases(tls, round),
  ];
  const current = phases.findIndex(({ status }) => status !== 'COMPLETE');
  const wait = decision?.blocked.find(({ code }) => code === 'tls-waits');
  // Only the current phase can be under way, and it shows what the plan waits for.
  const shown = (one: Step, at: number): Step => {
    if (one.status === 'COMPLETE') return one;
    return at === current
      ? step(one.name, one.status, readMessage(wait ?? one))
      : { ...one, status: 'PENDING' };
  };
  return planOf(
    'tls',
    'serial',
    phases.map(({ name, steps }, at) =>
      phaseOf(
        name,
        'serial',
        steps.map((one) => shown(one, at)),
      ),
    ),
  );
}

type IsDone = (setup: TlsSetup) => boolean;
type Round = (name: string, what: string, isDone: IsDone) => Phase;

function statusOf(
  { seats, disruption }: ClusterRecord,
  seen: Observation | null,
  slot: string,
  isDone: IsDone,
): PlanStatus {
  const seat = seats.find((one) => one.slot === slot && one.lost === null);
  if (seat === undefined) return 'PENDING';
  if (disruption?.seat !== seat.id || disruption.change === undefined) {
    const running = seen?.members.get(seat.id)?.status?.tls?.running ?? setupOf(seat);
    return isDone(setupOf(seat)) && isDone(running) ? 'COMPLETE' : 'PENDING';
  }
  const { from, to } = disruption.change;
  if (!isDone(to)) return 'PENDING';
  if (isDone(from)) return 'COMPLETE';
  return disruption.begun ? 'STARTED' : 'STARTING';
}

function switchPhases({ wanted, keepsOldScheme }: TlsRecord, round: Round): Phase[] {
  const isOn = wanted === 'required';
  const [old, next] = isOn ? ['http', 'https'] : ['https', 'http'];
  const stages: readonly [TlsStage, TlsStage, TlsStage] = isOn
    ? ['clients', 'peers', 'closed']
    : ['peers', 'clients', 'open'];
  const reached = (stage: TlsStage) => (setup: TlsSetup) =>
    (rankOf(setup.stage) - rankOf(stage)) * (isOn ? 1 : -1) >= 0;
  const move = keepsOldScheme
    ? step(
        'move-clients',
        'WAITING',
        sentences`move all clients to ${next}, then run ${command('tls close')}`,
      )
    : step('move-clients', 'COMPLETE', `clients use ${next}`);
  return [
    round(`serve-${next}`, `the client port serves ${next}`, reached(stages[0])),
    round('switch-peers', `the peer port uses ${next}`, reached(stages[1])),
    phaseOf('clients', 'serial', [move]),
    round(`close-${old}`, `the client port refuses ${old}`, reached(stages[2])),
  ];
}

/** The round after a renewal, or after a rotation that was abandoned before it signed. */
function reloadPhases(tls: TlsRecord, round: Round): Phase[] {
  if (tls.abandoned === undefined && tls.authorities.every(({ renewed }) => renewed === undefined)) return [];
  return [
    round('reload-ca', 'the member has loaded the present ca.pem', (setup) =>
      isSameSetup(setup, setupAt(tls, setup.stage)),
    ),
  ];
}

function rotationPhases(tls: TlsRecord, round: Round): Phase[] {
  const { authorities, wantsAuthority, dropsOld } = tls;
  const lockOut = lockOutNotice({}, tls) === null ? '' : '; afterwards the old ca.pem stops working';
  const id = wantsAuthority ? '' : (authorities.at(-1)?.id ?? '');
  const trusts = (isRight: (trusted: readonly string[]) => boolean) => (setup: TlsSetup) =>
    setup.stage === 'open' || isRight(setup.trusted);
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
      `the member trusts only the new authority${lockOut}`,
      trusts((trusted) => withoutMarks(trusted).join() === id),
    ),
  ];
}
