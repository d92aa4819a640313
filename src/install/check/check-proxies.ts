import { assess } from '../../assessment/assess.ts';
import type { Clock } from '../../base/ports.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { type Judged, judged } from './check-line.ts';
import { type Installed, readView, seatsIn } from './check-update.ts';

/** Repeats what the running scheduler has heard from proxies whose clients are not served (rule E11). */
export async function checkProxies(
  options: SchedulerOptions,
  installed: Installed & { readonly isAdoption: boolean },
  clock: Clock,
): Promise<readonly Judged[]> {
  const view = seatsIn(installed).length === 0 ? null : await readView(options, clock);
  if (view === null) return [];

  return assess(view).problems.flatMap(({ code, message, remedy }) => {
    if (code !== 'proxy-locked-out' && code !== 'proxy-cut-off') return [];

    // A proxy that is cut off may be of another cluster. And no proxy is a reason to refuse a directory.
    const hasFailed = code === 'proxy-locked-out' && !installed.isAdoption;
    return judged(hasFailed ? 'failed' : 'warning', message, remedy);
  });
}
