import { describeError } from '../../base/errors.ts';
import { joinMessages, option, sentences } from '../../base/message.ts';
import { isAccessDenied, isFinal, MesosError } from '../../mesos/errors.ts';
import { createOperatorClient } from '../../mesos/operator-client.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { SchedulerConfig } from '../config.ts';
import type { Ownership } from '../mesos/labels.ts';
import type { MesosView } from '../mesos/mesos-view.ts';
import { SchedulerError } from '../scheduler-error.ts';
import { type FirstStartInput, MASTER_RETRY_MS } from './first-start.ts';
import { refuseOldMesos } from './mesos-version.ts';
import { isUnconfirmed, isUnplacedRestore } from './seats-found-in-offers.ts';

/**
 * Prevents a scheduler from creating a cluster if another cluster already uses the framework name. The check relies on
 * the master's framework list. If that list omits this scheduler's own framework, the master may be hiding other
 * frameworks too. An operator must then confirm the first start with `--bootstrap=new`.
 */
export interface FirstStartCheck {
  readonly isConfirmed: boolean;
  begin(record: ClusterRecord): void;
  /**
   * Advances the check and returns the milliseconds until the next call is due. Throws a {@link SchedulerError} if
   * Mesos is too old, or if another cluster uses or might use the framework name.
   */
  check(evidence: FirstStartEvidence): number;
}
export interface FirstStartEvidence {
  readonly view: MesosView;
  readonly record: ClusterRecord;
  /** Identifies the offered reservations that belong to another cluster with the same framework name. */
  readonly foreign: readonly Ownership[];
  readonly signal: AbortSignal;
}

/** How long to watch offers for signs of an existing cluster if the master's framework list is hidden. */
const OFFER_WAIT_MS = 3_000;

export function createFirstStartCheck(input: FirstStartInput, onChange: () => void): FirstStartCheck {
  const { config, ports, log } = input;
  let isConfirmed = true;
  let visibility: 'unasked' | 'asked' | 'clear' | 'blind' = 'unasked';

  const ask = async (frameworkId: string, signal: AbortSignal): Promise<void> => {
    visibility = 'asked';
    try {
      visibility = (await canSeeOwnFramework(input, frameworkId, signal)) ? 'clear' : 'blind';
    } catch (error) {
      visibility = 'unasked';
      if (!signal.aborted)
        log.warn('failed to query the master while checking for an existing cluster', {
          error: describeError(error),
        });
    }
    onChange();
  };

  return {
    get isConfirmed() {
      return isConfirmed;
    },
    begin: (record) => {
      isConfirmed = !(isUnconfirmed(record) || isUnplacedRestore(record)) || config.bootstrap === 'new';
    },
    check: ({ view, record, foreign, signal }) => {
      if (isUnconfirmed(record) && !isUninstalling(record)) refuseOldMesos(view.master?.version);
      const isNew = !isConfirmed && isUnconfirmed(record) && !isUninstalling(record);
      if (isNew && visibility === 'clear') ports.admission?.assertNewCluster();
      if (record.epoch.phase === 'adopting' || visibility === 'clear') isConfirmed = true;
      if (isConfirmed || !view.subscribed || isUninstalling(record)) return Number.POSITIVE_INFINITY;
      const [otherOwner] = foreign;
      if (otherOwner !== undefined)
        throw otherClusterError(config.framework.name, otherOwner.cluster, otherOwner.slot);
      if (visibility === 'unasked') void ask(view.frameworkId ?? '', signal);
      const leftMs = view.subscribedAtMs + OFFER_WAIT_MS - ports.clock.monotonicMs();
      if (leftMs <= 0 && visibility === 'blind') throw hiddenFrameworksError(config);
      return leftMs > 0 ? leftMs : Number.POSITIVE_INFINITY;
    },
  };
}

function otherClusterError(name: string, cluster: string, slot: string): SchedulerError {
  return new SchedulerError(
    'not-a-first-start',
    `no cluster record is stored, but framework '${name}' already has a reservation for ${slot} of cluster ${cluster}`,
    {
      hint: joinMessages([
        'Start the scheduler with the existing cluster’s state directory. To create a separate cluster instead, ',
        sentences`use ${option('--bootstrap', 'new')}, which leaves the existing reservations untouched.`,
      ]),
    },
  );
}

/**
 * Checks whether the master lists this scheduler's framework. The master silently omits frameworks that the principal
 * may not view. If this framework is omitted, the master could also be hiding an existing cluster. Retries until the
 * master responds. Rejects if `signal` aborts or a non-retryable `MesosError` occurs.
 */
async function canSeeOwnFramework(
  { ports, log }: FirstStartInput,
  frameworkId: string,
  signal: AbortSignal,
): Promise<boolean> {
  const client = createOperatorClient(ports);
  for (;;) {
    try {
      const { frameworks } = await client.getFrameworks(signal);
      return frameworks.some(({ framework_info: info }) => info.id?.value === frameworkId);
    } catch (error) {
      if (isAccessDenied(error)) return false;
      if (!(error instanceof MesosError) || isFinal(error) || signal.aborted) throw error;
      log.warn('no Mesos master has responded yet', { error: describeError(error) });
    }
    await ports.clock.sleep(MASTER_RETRY_MS, signal);
  }
}

/** Creates an error reporting that the scheduler cannot determine whether a cluster already exists. */
function hiddenFrameworksError({ bootstrap, framework }: SchedulerConfig): SchedulerError {
  const code = bootstrap === 'adopt' ? 'nothing-to-adopt' : 'not-a-first-start';
  return new SchedulerError(
    code,
    `no cluster record is stored, and the master hides all frameworks named '${framework.name}', ` +
      'so the scheduler cannot check for an existing cluster',
    {
      hint: joinMessages([
        'Allow the principal to view frameworks, tasks and roles. Or, if you are certain that no cluster of this ',
        sentences`name exists, start once with ${option('--bootstrap', 'new')}.`,
      ]),
    },
  );
}
