import type { ErrorObject } from 'ajv';
import { excerpt } from '../../src/base/printable-text.ts';
import { nearest } from '../../src/protocol/options/near-name.ts';
import { OPTIONS, optionSpec } from '../../src/protocol/options/options.ts';
import { SCHEMES, STORE_KINDS } from '../../src/protocol/stores/store-kinds.ts';
import { describeValue, problemLines } from '../../src/runtime/dcos/package-schema.ts';
import { SECTIONS } from './config-schema.ts';
import { RENAMED_KEYS, RETIRED_PROPERTIES } from './old-keys.ts';
import { OFFERED_OPTIONS } from './package-keys.ts';
import { locationKeys, urlKey } from './place-keys.ts';
import { CURRENT_PROPERTIES } from './properties.ts';

const TYPES: Readonly<Record<string, string>> = {
  boolean: 'true or false, without quotes',
  integer: 'a whole number, without quotes',
  number: 'a number, without quotes',
  object: 'an object',
  string: 'a string in double quotes',
};

/** Describes the patterns that do not come from a scheduler option. */
const FORMATS: readonly (readonly [keys: RegExp, format: string])[] = [
  [
    /^service\.name$/,
    'a name such as etcd or /team/etcd, with up to 63 lower-case letters, digits, dots and dashes, ' +
      'in up to ten parts; the last part needs two characters, and the first must not be marathon or metronome',
  ],
  ...SCHEMES.map(
    (scheme) =>
      [
        new RegExp(`^${urlKey('archive', scheme)}$`),
        `an address such as ${STORE_KINDS[scheme].example}`,
      ] as const,
  ),
  [/^scheduler\.image$/, OPTIONS.artifactImage.kind.accepts],
  [/^scheduler\.user$/, OPTIONS.user.kind.accepts],
  [/_access_key|_proxy$/, 'printable ASCII characters without spaces'],
  [/_secret$/, 'the name of a secret, such as etcd/my-secret'],
  [/directory$/, 'an absolute path'],
];

export function describeProblems(errors: readonly ErrorObject[]): string {
  return problemLines(errors, (key, error) =>
    error.keyword === 'additionalProperties' ? describeUnknown(key) : describeBadValue(key, error),
  ).join('\n');
}

function describeUnknown(key: string): string {
  if (Object.hasOwn(CURRENT_PROPERTIES, key)) return `${key} must be nested, as in {"node": {"count": 5}}`;
  const near = nearest(key, Object.keys({ ...SECTIONS, ...CURRENT_PROPERTIES }));
  const advice = near === null ? 'see docs/reference/dcos-options.md' : `did you mean ${near}?`;
  return `unknown option ${excerpt(key)}; ${advice}`;
}

function describeBadValue(key: string, error: ErrorObject): string {
  const start = `${key} is ${describeValue(key, error.data)}`;
  const reason = error.keyword === 'enum' ? RETIRED_PROPERTIES[key]?.enum?.at(-1) : undefined;
  if (reason !== undefined) return `${start}. ${reason} Remove ${key}.`;
  const hasCredentials = typeof error.data === 'string' && /\/\/.*@/.test(error.data);
  return `${start}; it ${hasCredentials ? 'must not contain credentials' : requirementOf(key, error)}`;
}

function requirementOf(key: string, { keyword, schema, message = 'is not allowed' }: ErrorObject): string {
  if (keyword === 'enum') return `must be one of ${JSON.stringify(schema)}`;
  if (keyword === 'type') return `must be ${TYPES[String(schema)]}`;
  const format = keyword === 'pattern' ? formatOf(key) : undefined;
  return format === undefined ? message : `must be ${format}`;
}

function formatOf(given: string): string | undefined {
  const key = RENAMED_KEYS.find(({ old }) => old === given)?.current ?? given;
  const isCopy = locationKeys('archiveCopy').includes(key);
  const option = isCopy ? 'archiveCopy' : OFFERED_OPTIONS.find((offered) => offered.key === key)?.option;
  return FORMATS.find(([keys]) => keys.test(key))?.[1] ?? (option && optionSpec(option).kind.accepts);
}
