import { type Message, option, sentences } from '../../base/message.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { type KnownCluster, OTHER_ORIGIN_HINT, whyOtherOrigin } from '../../protocol/cluster-origin.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { isUninstalling } from '../../protocol/record/cluster-record.ts';
import { clusterOriginOf } from '../../protocol/record/origin.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { namedMembers } from '../../proxy/members/origin-guard.ts';
import { type MoveOptions, openOldEtcd } from '../../runtime/http/old-etcd.ts';
import { createSchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { openStateToRead } from '../../runtime/state/scheduler-state.ts';
import { SILENT } from '../check/check-master.ts';
import type { SchedulerService, Sighting } from './platform.ts';
import { when } from './steps.ts';
import type { Waiter } from './waiting.ts';

/* Finds a `--move-from` that could not take effect. An origin that cannot be read refuses nobody (rule M9). */

export async function schedulerOriginProblems(
  options: SchedulerOptions,
  { hasState }: Pick<SchedulerService, 'hasState'>,
  sighting: Sighting,
  waiter: Waiter,
): Promise<readonly Message[]> {
  const view = sighting.state === 'answers' ? sighting.view : null;
  if (options.moveFrom === null) {
    return when(
      view?.uninstall?.confirmed !== true && (view?.move?.state ?? 'moved') !== 'moved',
      sentences`${option('--move-from')} was removed before the end of the move. Set it again. To give the move up, uninstall this cluster.`,
    );
  }
  const published = view && publishedIn(view);
  // Release 0.6 publishes no origin.
  const needsRecord = published?.origin === undefined && hasState === true;
  return await problemsOf(
    options,
    needsRecord ? await readStored(options).catch(() => null) : published,
    waiter,
  );
}

export async function proxyOriginProblems(
  options: MoveOptions,
  schedulers: readonly string[],
  waiter: Waiter,
): Promise<readonly string[]> {
  if (options.moveFrom === null) return [];
  const views = schedulers.map((url) => createSchedulerClient(url.replace(/^https:/, 'http:')).view());
  const problems = await problemsOf(
    options,
    await waiter
      .wait('for a scheduler to name its cluster’s origin', Promise.any(views))
      .then(publishedIn, () => null),
    waiter,
  );
  // A proxy's options are not in options.json.
  return problems.map(String);
}

function publishedIn({ uninstall, endpointView }: PublishedView): KnownCluster | null {
  return uninstall?.confirmed === true ? null : endpointView;
}

async function readStored(options: SchedulerOptions): Promise<KnownCluster | null> {
  const state = await openStateToRead(options, SILENT);
  const bytes = await state.recordBytes().finally(state.close);
  const record = bytes && parseRecord(bytes);
  if (record === null || isUninstalling(record)) return null;
  return { origin: clusterOriginOf(record), clusterId: record.epoch.clusterId };
}

async function problemsOf(
  options: MoveOptions,
  cluster: KnownCluster | null,
  waiter: Waiter,
): Promise<readonly Message[]> {
  if (cluster?.origin === undefined) return [];
  const why = whyOtherOrigin(
    cluster,
    cluster.origin.movedFrom === null ? [] : await askNamed(options, waiter),
  );
  return why === null ? [] : [sentences`${why}. ${OTHER_ORIGIN_HINT}`];
}

async function askNamed(options: MoveOptions, waiter: Waiter): Promise<readonly string[]> {
  const { clock } = waiter;
  const old = await openOldEtcd(options, clock);
  const asked = namedMembers(old, clock, new AbortController().signal).finally(old.close);
  const members = await waiter.wait('for the cluster at --move-from', asked);
  return members.map(({ clusterId }) => clusterId);
}
