import path from 'node:path';
import { describeError, hasCode } from '../../base/errors.ts';
import { isLocalPath, isValues, type Values } from '../../protocol/options/directory-options.ts';
import { givenOptions, isOptionVariable } from '../../protocol/options/option-sources.ts';
import {
  type GivenOptions,
  OPTION_KEYS,
  type OptionKey,
  optionSpec,
} from '../../protocol/options/options.ts';
import { defaultsOf, merge } from '../../runtime/dcos/package-template.ts';
import { describeService } from '../../runtime/http/cosmos.ts';
import { configuredCluster } from '../../runtime/http/dcos-settings.ts';
import { appOf } from '../../runtime/http/marathon.ts';
import { validZooKeeperUrl } from '../../runtime/state/ensembles.ts';
import { zkStateBeside } from '../setup/choices.ts';
import { partOf } from '../setup/marathon.ts';
import { settingsOf } from '../start/changes.ts';
import { readMarathonApp } from '../start/marathon.ts';
import { definitionOf } from '../start/marathon-fields.ts';
import type { Settings } from '../start/platform.ts';
import { type BareService, cannotAdopt } from './bare-service.ts';
import { readState, readStateFromExhibitor } from './bare-state.ts';

/* A scheduler under Marathon or on DC/OS has its options in its app. */

/** The package's keys that are no options of the scheduler, by section. */
const PACKAGE_ONLY: Readonly<Record<string, readonly string[]>> = {
  scheduler: ['cpus', 'mem', 'image', 'hostname_pattern'],
  artifact: ['use_image'],
  mesos: ['use_dcos_ca'],
  archive: ['s3_access_key_id', 's3_secret_access_key', 's3_proxy'],
};

export async function readBareDcosService(service: string): Promise<BareService> {
  const name = `the DC/OS service ${service}`;
  const cluster = await configuredCluster(process.env);
  const app = await appOf(cluster, service).catch((error: unknown) => {
    if (!hasCode(error, 'no-app')) throw error;
    throw cannotAdopt(name, 'there is none', 'Give --adopt the name that dcos package list shows.');
  });
  const described = await describeService({ cluster, name: service });
  const values = described.resolvedOptions ?? {};
  const environment = settingsOf(app.env);

  // The package fills these two by itself. As options, they would outlast its upgrades.
  const { artifactImage, masterCaFile, ...rest } = optionsOfApp([], environment);
  const given = {
    ...rest,
    ...(Boolean(partOf(values, 'artifact')['image']) && { artifactImage }),
    ...(Boolean(partOf(values, 'mesos')['ca_secret']) && { masterCaFile }),
  };
  const credentials = environment['AWS_SHARED_CREDENTIALS_FILE'] ? ['archiveS3CredentialsFile' as const] : [];

  return {
    name,
    given,
    unreadable: [...filesOnAgents(given), ...credentials],
    definition: merge(changedKeys(values, defaultsOf(described.package.config ?? {})), {
      scheduler: { standby: app.instances > 1 },
    }),
    uid: null,
    async readState(options) {
      const { path: statePath } = validZooKeeperUrl(options.zkState ?? '');
      if (options.zkAuthFile !== null || zkStateBeside(options.masterUrls, statePath) !== options.zkState)
        return await readState(options, environment);

      // Exhibitor comes first, because this machine is usually outside the cluster.
      return await readStateFromExhibitor(cluster, options, environment).catch((first: unknown) =>
        readState(options, environment).catch((second: unknown) => {
          const why = `${describeError(first)}\n${describeError(second)}`;
          throw cannotAdopt(name, why, 'Run init on a machine that reaches ZooKeeper, such as a master.');
        }),
      );
    },
  };
}

function changedKeys(values: Values, defaults: Values): Values {
  const sections = Object.entries(PACKAGE_ONLY).map(([section, keys]) => {
    const changed = Object.entries(partOf(values, section)).filter(
      ([key, value]) => keys.includes(key) && value !== partOf(defaults, section)[key],
    );
    return [section, Object.fromEntries(changed)];
  });
  return Object.fromEntries(sections);
}

export async function readBareMarathonApp(address: string, id: string): Promise<BareService> {
  const name = `the Marathon app ${id}`;
  const app = await readMarathonApp(address, id);
  if (app === null) throw cannotAdopt(name, 'there is none', 'Give --adopt the ID of the scheduler’s app.');

  // The app gets the user that init chooses.
  const { cmd, args, user, ...fields } = definitionOf(app);
  const { program, argv } = commandOf(name, cmd, args);
  const variables = partOf(app, 'env');
  const environment = settingsOf(variables);
  const given = optionsOfApp(argv, environment);

  const { image } = partOf(partOf(app, 'container'), 'docker');
  const others = Object.entries(variables).filter(([variable]) => !isOptionVariable(variable));
  const fromSecrets = Object.keys(variables).filter(
    (one) => isOptionVariable(one) && isValues(variables[one]),
  );
  if (fromSecrets.length > 0)
    throw cannotAdopt(
      name,
      `it takes ${fromSecrets.join(', ')} from a secret`,
      'Give the app plain values first.',
    );

  return {
    name,
    given: { ...(program === null && typeof image === 'string' && { artifactImage: image }), ...given },
    unreadable: filesOnAgents(given),
    definition: { ...fields, ...(program !== null && { cmd: program }), env: Object.fromEntries(others) },
    uid: null,
    readState: (options) => readState(options, environment),
  };
}

/** Splits off the scheduler's flags, because they would override the directory. `program` is `null` without a `cmd`. */
function commandOf(
  name: string,
  cmd: unknown,
  args: unknown,
): { readonly program: string | null; readonly argv: readonly string[] } {
  const [first, ...argv] = [args ?? []].flat().map(String);
  if (first === 'scheduler') return { program: null, argv };

  // The scheduler takes its port from this variable anyway.
  const line = String(cmd ?? '').replace(/\s+--port[= ]"?\$\{?PORT0\}?"?/, '');
  const [, program, flags = ''] = /^(.*\sscheduler)((?:\s+[\w@+=:,./-]+)*)\s*$/s.exec(line) ?? [];
  if (program !== undefined) return { program, argv: flags.match(/\S+/g) ?? [] };

  throw cannotAdopt(
    name,
    'its command is not etcd-mesos scheduler with plain flags',
    'Move the flags into the app’s ETCD_MESOS_… variables first.',
  );
}

function optionsOfApp(argv: readonly string[], environment: Settings): Partial<GivenOptions> {
  // A task's state directory is its own.
  const { stateDir, ...given } = givenOptions({ argv, environment, file: null });
  return given;
}

function filesOnAgents(given: Partial<GivenOptions>): readonly OptionKey[] {
  return OPTION_KEYS.filter((key) => {
    const value = given[key];
    return isLocalPath(key, value) && (optionSpec(key).name.endsWith('-file') || !path.isAbsolute(value));
  });
}
