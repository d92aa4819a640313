import { findOption } from '../../protocol/options/option-names.ts';
import type { Holds } from '../../protocol/options/option-spec.ts';
import { OPTION_KEYS, type OptionKey, optionSpec } from '../../protocol/options/options.ts';
import type { Change, ServiceChange } from './platform.ts';

/* Each platform has its own names for the options, and a few values that have no row in their table. */

function classify(
  change: Change,
  option: OptionKey | undefined,
  otherwise: Holds | undefined,
): ServiceChange {
  return { ...change, option, holds: option === undefined ? otherwise : optionSpec(option).holds };
}

/** The proxy shares its other credentials' names with the scheduler. */
const PROXY_VALUES: ReadonlyMap<string, Holds> = new Map([['proxy-token-file', 'credential']]);

/** For a key of `options.json` or `proxy.json`. */
export function classifyFileChange(change: Change): ServiceChange {
  return classify(change, findOption('file', change.name)?.option, PROXY_VALUES.get(change.name));
}

export const PACKAGE_VERSION = 'the package';

const PACKAGE_VALUES: ReadonlyMap<string, Holds> = new Map([
  [PACKAGE_VERSION, 'release'],
  ['scheduler.image', 'release'],
  ['artifact.use_image', 'release'],
  ['scheduler.secrets_directory', 'credential'],
  ['scheduler.order_key_fingerprint', 'credential'],
  ['archive.s3_access_key_id', 'credential'],
  ['archive.s3_secret_access_key', 'credential'],
]);

/** @param packageKeys the DC/OS package's key for each of `OPTION_KEYS` */
export function classifyPackageChange(change: Change, packageKeys: readonly string[]): ServiceChange {
  return classify(change, OPTION_KEYS[packageKeys.indexOf(change.name)], PACKAGE_VALUES.get(change.name));
}

/** For a field of a Marathon app. */
export function classifyAppChange(change: Change): ServiceChange {
  const variable = /^env\.([^.]+)/.exec(change.name)?.[1] ?? '';
  return classify(change, findOption('environment', variable)?.option, guessAppField(change.name));
}

/** The rest of an app is the operator's, who may add any variable, secret or parameter. Only its name is known. */
function guessAppField(name: string): Holds | undefined {
  if (/^cmd$|^(fetch|uris)\.|artifact|image|binary/i.test(name)) return 'release';
  return /token|key|secret|password|credential|auth|account|certificate/i.test(name)
    ? 'credential'
    : undefined;
}

/**
 * A former credential may have been revoked, and a former release may not read what the new one has stored. A first login
 * for ZooKeeper revokes the access without one.
 */
export function mustNotReturn({ option, holds, before }: ServiceChange): boolean {
  return holds === 'release' || option === 'zkAuthFile' || (holds !== undefined && Boolean(before));
}
