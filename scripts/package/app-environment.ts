import { type OptionKey, optionSpec, variableOf } from '../../src/protocol/options/options.ts';
import { FINGERPRINT_VARIABLE, FORMER_PATH_VARIABLE } from '../../src/protocol/options/package-app.ts';
import { unless, value, valueOr, when } from './mustache-tags.ts';
import { RENAMED_KEYS, renamedTo } from './old-keys.ts';
import { FORMER_ZK_PATH, OFFERED_OPTIONS } from './package-keys.ts';
import { locationKeys } from './place-keys.ts';

export const SCHEDULER_IMAGE = valueOr(
  'scheduler.image',
  value('resource.assets.container.docker.etcd-mesos'),
);
export const SECRETS_DIRECTORY = 'scheduler.secrets_directory';

/** DC/OS Enterprise puts its CA certificates at this path in every sandbox. */
const DCOS_CA_BUNDLE = '.ssl/ca-bundle.crt';

/** The options that depend on more than one package key. */
const COMBINED_VALUES: Partial<Readonly<Record<OptionKey, string>>> = {
  archive: firstSet(locationKeys('archive')),
  archiveCopy: firstSet(locationKeys('archiveCopy')),
  artifactImage: when('artifact.use_image', valueOr('artifact.image', SCHEDULER_IMAGE)),
  masterCaFile:
    secretPath('mesos.ca_secret') +
    unless(
      'mesos.ca_secret',
      when('service.service_account_secret', when('mesos.use_dcos_ca', DCOS_CA_BUNDLE)),
    ),
};

/** Returns the template lines of the app's `env`. The scheduler treats its own empty variables as unset. */
export function environmentLines(): readonly string[] {
  const line = (name: string, text: string): string => `"${name}": "${text}",`;
  const ifSet = (key: string, name: string, text = value(key)): string => when(key, line(name, text));
  const credentials = 'archive.s3_credentials_secret';
  return [
    ...OFFERED_OPTIONS.map(({ option, key, secret }) =>
      line(
        variableOf(optionSpec(option).name),
        COMBINED_VALUES[option] ?? (secret === undefined ? setting(key) : secretPath(key)),
      ),
    ),
    ...RENAMED_KEYS.flatMap(({ old, variable }) =>
      variable === undefined ? [] : [line(variable, value(old))],
    ),
    ifSet('archive.s3_access_key_id', 'AWS_ACCESS_KEY_ID'),
    ifSet('archive.s3_secret_access_key', 'AWS_SECRET_ACCESS_KEY'),
    ifSet('archive.s3_proxy', 'HTTPS_PROXY'),
    ifSet(credentials, 'AWS_SHARED_CREDENTIALS_FILE', secretPath(credentials)),
    ifSet('scheduler.order_key_fingerprint', FINGERPRINT_VARIABLE),
    line(FORMER_PATH_VARIABLE, FORMER_ZK_PATH),
    '"ETCD_MESOS_STATE_DIR": "state"',
  ];
}

/** Inserts the value of a key. Its old name takes precedence, because the current name always has a default. */
export function setting(key: string): string {
  const renamed = renamedTo(key);
  return renamed === undefined || renamed.variable !== undefined
    ? value(key)
    : valueOr(renamed.old, value(key));
}

/** Returns the name of a secret within the app, which is also its file name. */
export function secretName(key: string): string {
  return key.replace(/_secret$/, '').replaceAll(/[._]/g, '-');
}

function firstSet(keys: readonly string[]): string {
  return keys.reduceRight((rest, key) => valueOr(key, rest), '');
}

function secretPath(key: string): string {
  return when(
    key,
    `secrets/${when(SECRETS_DIRECTORY, value(key))}${unless(SECRETS_DIRECTORY, secretName(key))}`,
  );
}
