import { describeError } from '../../base/errors.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { OPTIONS, variableOf } from '../../protocol/options/options.ts';
import type { ListedApp } from '../../runtime/http/marathon.ts';
import type { SchedulerService } from './platform.ts';

/**
 * Looks for schedulers of the same name under another app ID. They would share one election with ours, and the active
 * one would have either app's options.
 */
export async function findTwin(
  frameworkName: string,
  list: () => Promise<readonly ListedApp[]>,
): Promise<Pick<SchedulerService, 'twin' | 'notes'>> {
  const isTwin = ({ env = {}, instances }: ListedApp): boolean => {
    // Proxies and control planes have the name too, but no state.
    const isScheduler = variableOf(OPTIONS.stateDir.name) in env;
    const name = String(env[variableOf(OPTIONS.frameworkName.name)] || OPTIONS.frameworkName.initial);
    return isScheduler && instances > 0 && flattenFrameworkName(name) === flattenFrameworkName(frameworkName);
  };

  try {
    return { twin: (await list()).find(isTwin)?.id, notes: [] };
  } catch (error) {
    return {
      notes: [`Whether another app runs schedulers of this name is unknown: ${describeError(error)}`],
    };
  }
}
