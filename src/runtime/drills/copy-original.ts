import { type DrillSettings, drillSettingsSchema } from '../../protocol/api/drill-routes.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { drillSettingsOf } from './drill-settings.ts';

/** What a copy knows about the real cluster. */
export interface Original extends DrillSettings {
  /** The cluster's status, or `null` if there is no scheduler. The settings are then the defaults. */
  readonly view: PublishedView | null;
  /** Reads the backups if this machine cannot. */
  readonly api?: SchedulerClient;
}

/** Rejects with a `SchedulerClientError`. */
export async function readOriginal(api: SchedulerClient | null): Promise<Original> {
  if (api === null) {
    const { options } = resolveOptions({ argv: ['--master', '127.0.0.1:5050'], environment: {}, file: null });
    return { ...drillSettingsOf(options), view: null };
  }

  const view = await api.view();
  return { ...(await api.read('/v1/state/drill-settings', drillSettingsSchema)), view, api };
}
