import { type Message, option, sentences } from '../base/message.ts';
import type { Logger, StateStore } from '../base/ports.ts';
import { isUninstalling } from '../protocol/record/cluster-record.ts';
import { withOptions } from '../reconcile/commands/uninstall-commands.ts';
import { newTlsRecord } from '../reconcile/tls/wanted-state.ts';
import { withArchivedEpoch } from './adoption/archived-epoch.ts';
import { withDefaultUser, withUser } from './adoption/cluster-user.ts';
import {
  type FirstStart,
  type FirstStartPorts,
  firstStart,
  lacksFirstArchive,
} from './adoption/first-start.ts';
import type { FirstStartCheck } from './adoption/first-start-check.ts';
import { refuseFrozen } from './adoption/frozen-options.ts';
import { type InitialDataPorts, startFromArchive, withInitialSnapshot } from './adoption/initial-data.ts';
import { checkStored } from './adoption/interrupted-cut-over.ts';
import { isUnconfirmed } from './adoption/seats-found-in-offers.ts';
import type { Archiving } from './archiving/archiving.ts';
import type { SchedulerConfig } from './config.ts';
import type { RecordKeeper } from './record-keeper.ts';
import { SchedulerError } from './scheduler-error.ts';
import type { UninstallMemory } from './uninstall-memory.ts';
import type { Monitor } from './view/monitor.ts';

export interface TakeOverInput {
  readonly config: SchedulerConfig;
  readonly ports: FirstStartPorts & InitialDataPorts & { readonly store: StateStore };
  readonly log: Logger;
  readonly keeper: RecordKeeper;
  readonly uninstallMemory: Pick<UninstallMemory, 'isRestart' | 'forget'>;
  readonly firstStartCheck: FirstStartCheck;
  readonly monitor: Pick<Monitor, 'report' | 'onStartWait'>;
  readonly archiving: Pick<Archiving, 'assertNoArchive'>;
}

interface Start extends FirstStart {
  readonly reason: string;
  /** `undefined` if it could not be read. */
  readonly firstUser: string | undefined;
}

/**
 * Loads or creates the cluster record at startup. The record is then stored with a new, higher generation. Resolves
 * with `uninstalled` if the service has already been uninstalled.
 */
export async function takeOver(input: TakeOverInput, signal: AbortSignal): Promise<'ready' | 'uninstalled'> {
  const start = await startOf(input, signal);
  input.monitor.onStartWait(null);
  if (start === null) return 'uninstalled';
  const { text, reason, firstUser } = start;
  const { config, ports, keeper, firstStartCheck, monitor } = input;
  const record = withUser({ ...withDefaultUser(start.record), firstUser }, config.spec.user);
  await keeper.keep(withOptions(record, config.uninstall, ports.clock.wallMs()));
  // A note that outlived this start would make a later loss of the record look like an uninstall.
  if (!isUninstalling(keeper.current)) await input.uninstallMemory.forget();
  firstStartCheck.begin(record);
  monitor.report({ slot: null, text, reason, level: 'notice' });
  return 'ready';
}

async function startOf(input: TakeOverInput, signal: AbortSignal): Promise<Start | null> {
  const { config, ports, log } = input;
  const stored = await input.keeper.open();
  const real = ports.archive?.rehearsed;
  if (real && stored && (stored.archive?.place ?? real.location) === real.location)
    throw notRehearsal(
      'the stored state is that of the real cluster',
      sentences`Use an empty ${option('--state-dir')}, or another path in ZooKeeper.`,
    );
  if (stored === null) {
    // If an uninstall was requested and the cluster record is gone, the uninstall has already finished.
    if (config.uninstall !== null || (await input.uninstallMemory.isRestart())) return null;
    const found = await firstStart(input, signal);
    const { onStartWait } = input.monitor;
    onStartWait(null);
    if (real && found.isEmpty !== true)
      throw notRehearsal(
        `Mesos has the cluster: ${found.text}`,
        sentences`Use another Mesos, or another ${option('--framework-name')}. If that is an earlier rehearsal, uninstall it first.`,
      );
    const mustRestore = real !== undefined || (config.bootstrap === 'restore' && found.isEmpty === true);
    const first = mustRestore
      ? await startFromArchive(found.record, input, onStartWait, signal)
      : admitted(found, input);
    if (first.isEmpty === true) await input.archiving.assertNoArchive(onStartWait, signal);
    const adopting =
      first.isDown === true
        ? await withArchivedEpoch(first.record, input, onStartWait, signal)
        : first.record;
    const record = await withInitialSnapshot(adopting, input, signal);
    const firstUser = await refuseFrozen(record, true, { config, store: ports.store, log });
    return { ...first, record, firstUser, reason: 'no cluster record is stored' };
  }
  const firstUser = await refuseFrozen(stored, false, { config, store: ports.store, log });
  const instead = await checkStored(input, stored, signal);
  if (instead !== null) return { ...instead, firstUser, reason: 'the stored cluster record is out of date' };
  if (
    config.bootstrap === 'new' &&
    config.uninstall === null &&
    isUnconfirmed(stored) &&
    !isUninstalling(stored)
  )
    ports.admission?.assertNewCluster();
  if (lacksFirstArchive(stored, ports.archive?.givenUp ?? null) && config.uninstall === null)
    await ports.admission?.assertFirstArchive();
  const isGivingUp = stored.epoch.phase === 'adopting' && config.bootstrap === 'restore';
  const current = isGivingUp
    ? await withArchivedEpoch(stored, input, input.monitor.onStartWait, signal)
    : stored;
  const record = await withInitialSnapshot({ ...current, generation: stored.generation + 1 }, input, signal);
  const text = `this scheduler is taking over as generation ${record.generation}`;
  return { record, text, firstUser, reason: 'an existing cluster record was found' };
}

/** Only the record of a new cluster gets TLS by default, so that an absent option changes no other (rules D1 and D2). */
function admitted(found: FirstStart, { config, ports }: TakeOverInput): FirstStart {
  if (found.isEmpty !== true || config.bootstrap === 'adopt') return found;

  // The offers may yet show a cluster to adopt, so the first start's check asks later.
  if (found.isUnchecked !== true) ports.admission?.assertNewCluster();
  if (config.spec.tls?.isAbsent !== true) return found;

  return { ...found, record: { ...found.record, tls: newTlsRecord(false) } };
}

function notRehearsal(why: string, hint: Message): SchedulerError {
  return new SchedulerError('not-a-first-start', `--rehearse-into is set, but ${why}`, { hint });
}
