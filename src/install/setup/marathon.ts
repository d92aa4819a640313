import { directoriesIn, isValues, type Values, valuesOf } from '../../protocol/options/directory-options.ts';
import { ENVIRONMENT_PREFIX, variableOf } from '../../protocol/options/options.ts';
import { ownUserOf } from '../keys/users.ts';
import { movedTo, type Setup } from './setup.ts';
import { serviceOf } from './systemd.ts';

/** Where the agents keep the files. It is mounted outside the sandbox, which an agent serves to others. */
export const agentFolderOf = ({ options }: Setup): string =>
  `/etc/${serviceOf('scheduler', options.frameworkName)}`;

/** Returns the object below a key, or an empty one. */
export function partOf(values: Values, key: string): Values {
  const part = values[key];
  return isValues(part) ? part : {};
}

/** @param stored the app so far. Its fields are kept, except for the scheduler's options. */
export function marathonAppOf(setup: Setup, stored: Values = {}): Values {
  const { frameworkName } = setup.options;
  const folder = agentFolderOf(setup);
  const variables = Object.entries(partOf(stored, 'env'));
  const options = Object.entries(valuesOf({ stateDir: 'state', ...movedTo(folder, setup) }));
  return {
    id: `/${serviceOf('scheduler', frameworkName).toLowerCase().replaceAll('_', '-')}`,
    user: ownUserOf(frameworkName),
    cpus: 0.5,
    mem: 1024,
    instances: 2,
    constraints: [['hostname', 'UNIQUE']],
    upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 },
    portDefinitions: [{ port: 0, name: 'api' }],
    healthChecks: [{ protocol: 'MESOS_HTTP', path: '/v1/liveness', portIndex: 0, gracePeriodSeconds: 900 }],
    ...stored,
    ...('cmd' in stored ? {} : { container: containerOf(setup, stored), args: ['scheduler'] }),
    env: Object.fromEntries([
      ...variables.filter(([name]) => !name.startsWith(ENVIRONMENT_PREFIX)),
      ...options.map(([name, text]) => [variableOf(name), text]),
    ]),
  };
}

/** Keeps what the user has added, but not the volume of a former backup location. */
function containerOf(setup: Setup, stored: Values): Values {
  const container = partOf(stored, 'container');
  const folder = agentFolderOf(setup);
  const places = directoriesIn(setup.options);
  const former = ['archive', 'archive-copy'].map((name) => partOf(stored, 'env')[variableOf(name)]);
  const added = [container['volumes']]
    .flat()
    .filter(isValues)
    .filter(({ containerPath }) => ![folder, ...places, ...former].includes(containerPath));
  const volume = (hostPath: string, mode: string): Values => ({ hostPath, containerPath: hostPath, mode });
  return {
    type: 'MESOS',
    ...container,
    docker: { ...partOf(container, 'docker'), image: setup.options.artifactImage },
    volumes: [volume(folder, 'RO'), ...places.map((place) => volume(place, 'RW')), ...added],
  };
}
