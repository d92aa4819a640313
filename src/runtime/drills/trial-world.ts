import { BUILD } from '../../base/build.ts';
import { createCopyChecks } from '../../drills/copy-checks.ts';
import type { CopyFaults, CopySite } from '../../drills/drill-site.ts';
import { STATUS_POLL_MS, until } from '../../drills/patience.ts';
import { isSettled } from '../../drills/repairs.ts';
import { type DrillWorld, patienceFor } from '../../drills/run-drill.ts';
import { DRILL_PREFIX, type DrillOrigin } from '../../protocol/api/drill-report.ts';
import { recoveriesAnswerSchema } from '../../protocol/api/recoveries.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { operatorName } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import type { LocalTrial } from '../trial/local-up.ts';
import { connectorFor, type EtcdAccess } from './etcd3-client.ts';
import { trialFaults } from './trial-faults.ts';

export const newDrillId = (): string => createSystemIds().uuid().slice(0, 8);

/** @param real the status of the cluster that the drill is about, or `null` if there is none */
export function originOf(real: PublishedView | null): DrillOrigin {
  return { cluster: real?.framework.name ?? null, release: BUILD, operator: operatorName() };
}

/** Prepares a cluster that this process has started for drills. */
export function trialWorld(
  trial: LocalTrial,
  access: EtcdAccess,
  {
    source,
    timeouts,
    ...given
  }: Pick<CopySite, 'source' | 'timeouts'> &
    Pick<DrillWorld<CopyFaults>, 'progress' | 'objectives' | 'origin'>,
): DrillWorld<CopyFaults> {
  const { api } = trial;
  const clock = createSystemClock();
  const site: CopySite = {
    source,
    timeouts,
    faults: trialFaults(trial),
    view: api.view,
    recoveries: async () => (await api.read('/v1/recoveries', recoveriesAnswerSchema)).reports,
    begin: async (_name, _pauseMs, signal) => {
      const what = 'a healthy cluster with a current archive';
      await until(
        { ...patienceFor(clock, await api.view(), signal), pollMs: STATUS_POLL_MS },
        what,
        async () => {
          given.progress.waiting(what, null);
          return isSettled(await api.view());
        },
      );
      const id = newDrillId();
      return { id, prefix: `${DRILL_PREFIX}${id}/`, lease: null, signal, end: async () => undefined };
    },
  };
  const connect = connectorFor(access);
  return { ...given, clock, site, connect, copy: createCopyChecks(site, connect) };
}
