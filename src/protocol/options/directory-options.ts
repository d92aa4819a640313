import path from 'node:path';
import { isZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { isDeclined, NONE } from './declined.ts';
import { isPathKind } from './mistaken-paths.ts';
import { roleAndPrincipalOf } from './option-defaults.ts';
import { findOption } from './option-names.ts';
import type { OptionInputs } from './option-reader.ts';
import { givenOptions, OptionsError } from './option-sources.ts';
import { type GivenOptions, OPTION_KEYS, OPTIONS, type OptionKey, optionSpec } from './options.ts';

/* How the options in a cluster's directory differ from those in any other file. */

export const OPTIONS_FILE = 'options.json';
export const ADMIN_TOKEN_FILE = 'admin.token';
/** All that a proxy's host gets. */
export const PROXY_FOLDER = 'proxy';
export const PROXY_FILE = 'proxy.json';

/** The content of an options file. */
export type Values = Readonly<Record<string, unknown>>;

export const isValues = (content: unknown): content is Values =>
  typeof content === 'object' && content !== null && !Array.isArray(content);

/** Spells options as a file has them, in the order of their table. */
export function valuesOf(given: Partial<GivenOptions>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    OPTION_KEYS.filter((key) => given[key] != null).map((key) => {
      const { name, kind } = optionSpec(key);
      return [name, kind.format(given[key])];
    }),
  );
}

export function isLocalPath(key: OptionKey, value: unknown): value is string {
  const { name, kind } = optionSpec(key);
  if (typeof value !== 'string' || !isPathKind(kind) || isDeclined(key, value)) return false;
  const isInPath = /-(command|binary)$/.test(name) && !value.includes('/');
  // A text that the option refuses, such as `~/key` or `host:/backups`, must not become a valid path.
  return !isInPath && !/^([\w.-]+:\/|~|\s*$)/.test(value) && kind.isSecret?.(value) !== true;
}

export const isBucket = (place: unknown): boolean =>
  place != null && place !== NONE && !isLocalPath('archive', place);

export const directoriesIn = ({ archive, archiveCopy }: Partial<GivenOptions>): readonly string[] =>
  [archive, archiveCopy].filter((place) => isLocalPath('archive', place));

/** Makes the relative paths absolute. */
export function anchoredAt(directory: string, values: Values): Values {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => {
      const key = findOption('file', name)?.option;
      return [name, key !== undefined && isLocalPath(key, value) ? path.resolve(directory, value) : value];
    }),
  );
}

/** Through these, a rehearsal would act on the real cluster or pose as its scheduler. */
const ONLY_FOR_REAL: readonly string[] = [
  'zkState',
  'fenceCommand',
  'stateDir',
  'frameworkName',
  'port',
  'hostname',
  'webuiUrl',
  'bootstrap',
  'tlsCaCertificateFile',
  'tlsCaKeyFile',
] satisfies OptionKey[];

/**
 * With `--rehearse-into`, returns the options of a second cluster that shares no data with the real one (rule H8). Its
 * own name keeps it from adopting the real members, and real proxies from following it, even on the same Mesos.
 */
export function unlessRehearsed(values: Values, inputs: Omit<OptionInputs, 'file'>): Values {
  const file = { name: OPTIONS_FILE, content: values };
  const { rehearseInto } = givenOptions({ ...inputs, file });
  if (rehearseInto == null) return values;
  const { masterUrls } = givenOptions({ ...inputs, file: null });
  if (masterUrls == null) {
    const [message, hint] = ['a rehearsal needs --master', 'Name the Mesos on which it may start members.'];
    throw new OptionsError([{ code: 'missing', where: '--master', message, hint }]);
  }
  const real = givenOptions({ argv: [], environment: {}, file });
  const leftOut = [...ONLY_FOR_REAL, ...(masterUrls.some(isZooKeeperUrl) ? [] : ['zkAuthFile'])];
  return {
    ...valuesOf(Object.fromEntries(Object.entries(real).filter(([key]) => !leftOut.includes(key)))),
    // Their defaults follow the name, but the master's ACLs and credentials know only those of the real cluster.
    ...valuesOf(roleAndPrincipalOf(real)),
    'framework-name': `${real.frameworkName ?? OPTIONS.frameworkName.initial}-rehearsal`,
    'state-dir': `${path.resolve(rehearseInto)}-state`,
    port: (real.port ?? OPTIONS.port.initial ?? 0) + 1,
    bootstrap: 'restore',
  };
}
