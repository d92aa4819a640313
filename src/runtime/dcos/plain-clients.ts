import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { OPTIONS, variableOf } from '../../protocol/options/options.ts';
import type { ListedApp } from '../http/marathon.ts';

/** A control plane may keep its events in a second cluster. */
const NAME_VARIABLES = [variableOf(OPTIONS.frameworkName.name), 'KUBE_EVENTS_FRAMEWORK_NAME'];

/** Returns the apps whose proxy follows this cluster without a token, and so can get no certificate. */
export function findPlainClients(apps: readonly ListedApp[], frameworkName: string): readonly string[] {
  const isPlainClient = ({ env = {}, instances }: ListedApp): boolean => {
    const names = NAME_VARIABLES.map((variable) => flattenFrameworkName(String(env[variable] ?? '')));
    const isScheduler = variableOf(OPTIONS.stateDir.name) in env;
    const hasToken = Boolean(env[variableOf('proxy-token-file')]);
    return instances > 0 && !isScheduler && !hasToken && names.includes(flattenFrameworkName(frameworkName));
  };
  return apps.filter(isPlainClient).map(({ id }) => id);
}
