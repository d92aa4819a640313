import { type DrillSettings, drillSettingsSchema } from '../../protocol/api/drill-routes.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { drillSettingsOf } from './drill-settings.ts';

/** What a copy knows about the real cluster. */
export interface Original extends DrillSettings {
  /** The cluster's status, or `null` if there is no scheduler. The settings are then the defaults. */
  readonly view: PublishedView | null;
}

/** Rejects with a `SchedulerClientError`. A scheduler that is too old for drills tells only what its status holds. */
export async function readOriginal(api: SchedulerClient | null): Promise<Original> {
  const view = (await api?.view()) ?? null;
  if (api !== null && view?.drills !== undefined) {
    return { ...(await api.read('/v1/state/drill-settings', drillSettingsSchema)), view };
  }
  const { options } = resolveOptions({ argv: ['--master', '127.0.0.1:5050'], environment: {}, file: null });
  const defaults = drillSettingsOf(options);
  const quotaBytes = view?.members[0]?.quotaBytes ?? defaults.etcd.quotaBytes;
  const archive = view?.archive == null ? null : { archive: view.archive.place };
  return { ...defaults, etcd: { ...defaults.etcd, quotaBytes }, archive, view };
}
