import { readMessage } from '../../base/message.ts';
import type { PlanStatus, PublishedPlan } from '../../protocol/api/view.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Leaving } from '../../protocol/record/seat.ts';
import type { Observation, Spec } from '../../reconcile/observation.ts';
import { slotsOf } from '../../reconcile/pass.ts';
import { pendingRequest } from '../../reconcile/seats/uninstall.ts';
import { decommissionPhases } from './decommission-plan.ts';
import { type Phase, phaseOf, planOf, type Step, step } from './plan-parts.ts';
import { recoveryPhases } from './recovery-plan.ts';
import type { SchedulerSnapshot } from './snapshot.ts';
import { tlsPlan } from './tls-plan.ts';
import { updatePlan, withPauseStatus } from './update-plan.ts';

/**
 * Presents the scheduler's work as DC/OS plans, phases and steps. Plans are derived from the cluster record and the
 * observed state, and are not stored. An uninstall is reported as the `deploy` plan, because DC/OS removes a scheduler
 * only after `deploy` is complete.
 */
export function plansOf(
  snapshot: Pick<SchedulerSnapshot, 'record' | 'observation' | 'decision' | 'uninstalled'>,
  spec: Spec,
): PublishedPlan[] {
  const { record, observation, uninstalled } = snapshot;
  if (uninstalled) return [planOf('deploy', 'serial', uninstallPhases(null, observation, true))];
  const archiving = archivePhases(snapshot);
  if (record !== null && isUninstalling(record))
    return [
      planOf('deploy', 'serial', [...(archiving ?? []), ...uninstallPhases(record, observation, false)]),
    ];
  const deploy = deployPhase(record, observation, spec);
  if (record === null) return [planOf('deploy', 'serial', [deploy])];
  return [
    planOf('deploy', 'serial', archiving ?? confirmPhases(record) ?? [deploy]),
    planOf('recovery', 'parallel', recoveryPhases(record, snapshot)),
    updatePlan(record, observation, spec),
    planOf('decommission', 'serial', decommissionPhases(record, observation)),
    ...(record.tls === undefined ? [] : [tlsPlan(record, record.tls, snapshot)]),
  ].map((plan) => withPauseStatus(plan, record));
}

/** The phases to show while an uninstall is awaiting confirmation, or `null` otherwise. */
function confirmPhases(record: ClusterRecord): Phase[] | null {
  const message = pendingRequest(record);
  if (message === null) return null;
  return [phaseOf('confirm', 'serial', [step('leave-to-destroy-data', 'WAITING', message)])];
}

/** The phases to show while an uninstall waits for the last writes, or `null` otherwise. */
function archivePhases({ record, decision }: Pick<SchedulerSnapshot, 'record' | 'decision'>): Phase[] | null {
  if (record?.uninstall?.lastWrites === undefined) return null;

  const wait = decision?.blocked.find(({ code }) => code === 'uninstall-unarchived');
  const message = wait === undefined ? 'the backup locations are being checked' : readMessage(wait);
  return [phaseOf('archive', 'serial', [step('archive-last-writes', 'STARTED', message)])];
}

function deployPhase(record: ClusterRecord | null, seen: Observation | null, spec: Spec): Phase {
  const slots = slotsOf(record ?? { size: spec.size ?? DEFAULT_CLUSTER_SIZE });
  return phaseOf(
    'etcd',
    'parallel',
    slots.map((slot) => step(`${slot}:[server]`, statusOf(record, seen, slot), slot)),
  );
}

/** A slot counts as deployed once its first member has joined. Later failures appear in the `recovery` plan. */
function statusOf(record: ClusterRecord | null, seen: Observation | null, slot: string): PlanStatus {
  const seats = record?.seats.filter((seat) => seat.slot === slot) ?? [];
  if (seats.length === 0) return 'PENDING';
  if (record?.epoch.phase === 'formed' && seats.some((seat) => seat.data?.memberId != null))
    return 'COMPLETE';
  return seats.some((seat) => seen?.members.get(seat.id)?.status != null) ? 'STARTED' : 'STARTING';
}

function uninstallPhases(record: ClusterRecord | null, seen: Observation | null, done: boolean): Phase[] {
  const seats = record?.seats ?? [];
  const leaving = [...seats.map((seat) => ({ seat })), ...(record?.leaving ?? [])];
  const hosts = [...new Set(leaving.map(({ seat }) => seat.hostname))].sort();
  const kills = leaving.map((entry) => {
    const hasEnded = seen?.mesos.tasks.get(entry.seat.task)?.kind !== 'alive';
    return step(`kill-${entry.seat.task}`, hasEnded ? 'COMPLETE' : 'STARTED', entry.seat.slot);
  });
  return [
    phaseOf('kill-tasks', 'parallel', kills),
    ...hosts.map((host) =>
      phaseOf(
        `unreserve-resources-${host}`,
        'parallel',
        leaving.filter(({ seat }) => seat.hostname === host).map((entry) => unreserveStep(entry, seen)),
      ),
    ),
    phaseOf('deregister-service', 'serial', [
      step('deregister', done ? 'COMPLETE' : 'PENDING', 'tear down the framework and delete its state'),
    ]),
  ];
}

function unreserveStep({ seat }: Pick<Leaving, 'seat'>, seen: Observation | null): Step {
  const offered = seen?.mesos.offered.has(seat.id) === true;
  const message = offered ? 'being released' : `waiting for ${seat.hostname} to offer the reservation`;
  return step(`unreserve-${seat.id}`, offered ? 'STARTED' : 'PENDING', message);
}
