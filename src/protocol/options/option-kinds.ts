import { DURATION_MS_MAX, formatDuration, parseDurationMs } from '../../base/duration.ts';
import { baseOf, hasPort, parseHttpAddress } from '../../base/http-address.ts';
import type { Message } from '../../base/message.ts';
import { formatZooKeeperUrl, isZooKeeperUrl, parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import {
  formatPlacement,
  PLACEMENT_OPERATORS,
  type PlacementConstraint,
  parsePlacement,
} from './placement-constraint.ts';

/**
 * Describes an option's valid values in JSON Schema, for the DC/OS package. A pattern may be less strict than the
 * parser, because not every rule can be written as a regular expression.
 */
export interface ValueSchema {
  readonly type: 'string' | 'integer' | 'number' | 'boolean';
  readonly minimum?: number;
  readonly maximum?: number;
  readonly enum?: readonly (string | number | boolean)[];
  readonly pattern?: string;
  /** The unit of a plain number, and the factor that converts such a number to the parsed value. */
  readonly unit?: { readonly name: string; readonly factor: number };
}

export function matching(pattern: RegExp): ValueSchema {
  return { type: 'string', pattern: pattern.source.replaceAll('\\/', '/') };
}

/** Parses and formats one kind of value. */
export interface OptionKind<T> {
  /** The type name shown in the help, such as `duration` or `integer`. */
  readonly name: string;
  /** Describes the valid values. Error messages insert this text after "must be". */
  readonly accepts: string;
  readonly schema: ValueSchema;
  parse(text: string): ParsedValue<T>;
  /** Converts a non-scalar JSON value to a string for parsing. By default, string arrays are joined with commas. */
  fromJson?(value: unknown): string | null;
  /** Whether the value is a secret, which must never be printed or passed as a flag. Defaults to false. */
  isSecret?(text: string): boolean;
  /** Whether the value is a comma-separated list, to which a repeated flag adds. */
  readonly isList?: true;
  /** The value to use if the flag has no argument. If unset, the flag requires an argument. */
  readonly whenAlone?: string;
  /** The inverse of {@link parse}. */
  format(value: T): string;
}
/** The parsed value, or a specific error message in `problem`. `null` means invalid input with no specific message. */
export type ParsedValue<T> = { readonly value: T } | Objection | null;

export interface Objection {
  readonly problem: string;
  readonly hint?: Message | undefined;
}

/** Splits at commas. As in etcdctl, the list may end with one, which a shell loop often leaves. */
export function splitList(text: string): readonly string[] {
  return text
    .replace(/,\s*$/, '')
    .split(',')
    .map((part) => part.trim());
}

/** Adds up the values of a repeated flag. Returns `null` unless they make one valid list. */
export function joinLists<T>(kind: OptionKind<T>, texts: readonly string[]): { readonly value: T } | null {
  if (kind.isList !== true) return null;

  const parts = new Set(texts.flatMap(splitList));
  const parsed = kind.parse([...parts].join(','));
  return parsed !== null && 'value' in parsed ? parsed : null;
}

/** Names no value, because one may hold a secret. */
export const describeRepetition = (flag: string): string =>
  `${flag} is set twice, and only its last value counts`;

export function textKind(pattern: RegExp, accepts: string): OptionKind<string> {
  return {
    name: 'text',
    accepts,
    schema: matching(pattern),
    parse: (text) => (pattern.test(text.trim()) ? { value: text.trim() } : null),
    format: (value) => value,
  };
}

/** An IPv6 address may be in brackets, as in a URL. */
export const hostKind: OptionKind<string> = {
  name: 'text',
  accepts: 'an IP address or a host name, without a port',
  schema: { type: 'string' },
  parse: (text) => {
    const host = text.trim().replace(/^\[(.*)\]$/, '$1');
    const isAddress = /^[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*$/.test(host);
    return isAddress || /^[A-Za-z0-9._-]{1,253}$/.test(host) ? { value: host } : null;
  },
  format: (value) => value,
};

export const pathKind: OptionKind<string> = {
  name: 'path',
  accepts: 'a path, absolute or relative to the working directory',
  schema: { type: 'string' },
  parse: (text) => {
    if (text.trim() === '' || text.includes('\0')) return null;
    return /^~[^/]*(\/|$)/.test(text)
      ? { problem: 'the shell did not replace ~ with a home directory' }
      : { value: text };
  },
  format: (value) => value,
};

/** Accepts a credential either as inline JSON or as the path to a JSON file. */
export const credentialKind: OptionKind<string> = {
  name: 'path',
  accepts: pathKind.accepts,
  schema: pathKind.schema,
  parse: (text) => pathKind.parse(text),
  isSecret: (text) => text.trimStart().startsWith('{'),
  format: (value) => value,
};

/** A secret that is sent in an HTTP header. */
export const tokenKind: OptionKind<string> = {
  ...textKind(/^[!-~]{1,4096}$/, 'up to 4096 printable ASCII characters, without spaces'),
  name: 'secret',
  isSecret: () => true,
};

export function choiceKind<const T extends string>(choices: readonly T[]): OptionKind<T> {
  return {
    name: 'choice',
    accepts: `one of ${choices.join(', ')}`,
    schema: { type: 'string', enum: choices },
    parse: (text) => {
      const found = choices.find((choice) => choice === text.trim().toLowerCase());
      return found === undefined ? null : { value: found };
    },
    format: (value) => value,
  };
}

export const switchKind: OptionKind<'true' | 'false'> = {
  ...choiceKind(['true', 'false']),
  accepts: 'true or false; the flag without a value means true',
  schema: { type: 'boolean' },
  whenAlone: 'true',
};

export function integerKind(min: number, max: number): OptionKind<number> {
  return {
    name: 'integer',
    accepts: `an integer from ${min} to ${max}`,
    schema: { type: 'integer', minimum: min, maximum: max },
    parse: (text) => inRange(/^\d{1,15}$/.test(text.trim()) ? Number(text) : null, min, max),
    format: String,
  };
}

export function oneOfNumbersKind(numbers: readonly number[]): OptionKind<number> {
  return {
    name: 'integer',
    accepts: `one of ${numbers.join(', ')}`,
    schema: { type: 'integer', enum: numbers },
    parse: (text) => {
      const found = numbers.find((number) => String(number) === text.trim());
      return found === undefined ? null : { value: found };
    },
    format: String,
  };
}

export function decimalKind(min: number, max: number): OptionKind<number> {
  return {
    name: 'number',
    accepts: `a number from ${min} to ${max}`,
    schema: { type: 'number', minimum: min, maximum: max },
    parse: (text) => inRange(/^\d{1,9}(\.\d{1,6})?$/.test(text.trim()) ? Number(text) : null, min, max),
    format: String,
  };
}

/** Parses a duration. A number without a suffix is assumed to be in `defaultUnit`. */
export function durationKind(
  minMs: number,
  maxMs = DURATION_MS_MAX,
  defaultUnit: keyof typeof BARE_UNITS = 's',
): OptionKind<number> {
  const unit = BARE_UNITS[defaultUnit];
  const range = `from ${formatDuration(minMs)} to ${formatDuration(maxMs)}`;
  return {
    name: 'duration',
    accepts: `a duration ${range}, such as 1500ms, 90s, 20m or 4w; a number without a unit means ${unit.name}`,
    schema: {
      type: defaultUnit === 'ms' ? 'integer' : 'number',
      minimum: minMs / unit.factor,
      maximum: maxMs / unit.factor,
      unit,
    },
    parse: (text) => {
      const isBare = /^\d+(\.\d+)?$/.test(text.trim());
      return inRange(parseDurationMs(isBare ? `${text.trim()}${defaultUnit}` : text), minMs, maxMs);
    },
    format: formatDuration,
  };
}

const BARE_UNITS = {
  ms: { name: 'milliseconds', factor: 1 },
  s: { name: 'seconds', factor: 1000 },
  h: { name: 'hours', factor: 3_600_000 },
} as const;

const MASTERS_MAX = 9;
const MASTER_PORT = 5050;
const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

/**
 * Parses a size and returns it as an integer in `unit`. A number without a suffix is assumed to be in `unit`. As in
 * Mesos, all units are powers of 1024, so `MB` means `MiB`.
 */
export function sizeKind(unit: 'B' | 'MiB', min: number, max: number): OptionKind<number> {
  const unitName = unit === 'B' ? 'bytes' : unit;
  const unitBytes = 1024 ** SIZE_UNITS.indexOf(unit);
  const range = `from ${formatSize(min * unitBytes)} to ${formatSize(max * unitBytes)}`;
  return {
    name: 'size',
    accepts: `a size ${range}, such as 512MiB or 8GiB; a number without a unit means ${unitName}`,
    schema: { type: 'integer', minimum: min, maximum: max, unit: { name: unitName, factor: 1 } },
    parse: (text) => {
      const match = /^(\d{1,15}(?:\.\d{1,3})?)\s*(?:([kmgt]?)i?b?)$/i.exec(text.trim());
      if (match === null) return null;
      const hasUnit = /[a-z]$/i.test(text.trim());
      const power = ['', 'k', 'm', 'g', 't'].indexOf((match[2] ?? '').toLowerCase());
      const size = hasUnit ? (Number(match[1]) * 1024 ** power) / unitBytes : Number(match[1]);
      return Number.isInteger(size) ? inRange(size, min, max) : null;
    },
    format: (value) => formatSize(value * unitBytes),
  };
}

/** Formats a size in the largest unit that divides it evenly, such as `2GiB`, `1536MiB` or `100B`. */
export function formatSize(sizeBytes: number): string {
  let power = 0;
  let size = sizeBytes;
  while (size !== 0 && size % 1024 === 0 && power < SIZE_UNITS.length - 1) {
    size /= 1024;
    power += 1;
  }
  return `${size}${SIZE_UNITS[power] ?? 'B'}`;
}

export function urlKind(schemes: readonly string[]): OptionKind<string> {
  return {
    name: 'URL',
    accepts: `a URL with the scheme ${schemes.join(' or ')}`,
    schema: matching(new RegExp(`^(${schemes.join('|')})://\\S+$`)),
    parse: (text) => {
      // `host:port` is accepted without a scheme.
      const full = hasPort(text) && !text.includes('://') ? `http://${text.trim()}` : text.trim();
      const url = URL.parse(full);
      return url !== null && schemes.includes(url.protocol.slice(0, -1)) ? { value: full } : null;
    },
    format: (value) => value,
  };
}

export const zooKeeperKind: OptionKind<string> = {
  name: 'zk:// address',
  accepts:
    'a ZooKeeper URL with a path but no credentials, such as zk://10.0.0.1:2181,10.0.0.2:2181/etcd-mesos',
  schema: matching(/^zk:\/\/[^/@\s]+(\/\S*)?$/),
  parse: (text) => {
    const url = parseZooKeeperUrl(text);
    return url === null ? null : { value: formatZooKeeperUrl(url) };
  },
  format: (value) => value,
};

/** Accepts either a list of master URLs or the ZooKeeper address that the masters use for leader election. */
export const mastersKind: OptionKind<readonly string[]> = {
  name: 'URLs',
  isList: true,
  accepts:
    `a comma-separated list of up to ${MASTERS_MAX} Mesos master addresses, such as ` +
    `10.0.0.1:5050 or https://example/mesos; or the masters’ ZooKeeper address, such as ` +
    `zk://10.0.0.1:2181,10.0.0.2:2181/mesos`,
  schema: matching(/^(zk:\/\/[^/@\s]+\/[^,\s]+|(?!zk:)[^,@\s]+(, ?[^,@\s]+)*)$/),
  parse: (text) => {
    if (isZooKeeperUrl(text)) {
      const url = parseZooKeeperUrl(text);
      // A comma in the path suggests that the user mixed ZooKeeper and master addresses in one list.
      const isUsable = url !== null && url.path !== '/' && !url.path.includes(',');
      return isUsable ? { value: [formatZooKeeperUrl(url)] } : null;
    }
    const masters = splitList(text).map(masterUrls);
    if (masters.length > MASTERS_MAX) return null;
    const known = masters.filter((urls) => urls !== null);
    return known.length === masters.length ? { value: [...new Set(known.flat())] } : null;
  },
  format: (value) => value.join(','),
};

/** Returns the candidate URLs for one master, or `null` if the address is invalid. */
function masterUrls(text: string): readonly string[] | null {
  const url = parseHttpAddress(text, MASTER_PORT);
  if (url === null) return null;
  const base = baseOf(url);
  // Reject a value that has a path but no scheme. It is probably a file name or a ZooKeeper address without zk://.
  if (base !== url.origin && !text.includes('://')) return null;
  if (url.protocol === 'https:' || url.port !== '' || base !== url.origin) return [base];
  // If an http:// URL has no port, try port 80 and also the default Mesos master port.
  return hasPort(text) ? [`${base}:80`] : [base, `${base}:${MASTER_PORT}`];
}

export const placementKind: OptionKind<readonly PlacementConstraint[]> = {
  name: 'constraints',
  accepts:
    'Marathon’s placement constraints, such as [["@zone","GROUP_BY","3"],["rack","LIKE","r[12]"]] or ' +
    `hostname:MAX_PER:2,@zone:GROUP_BY; the operators are ${PLACEMENT_OPERATORS.join(', ')}`,
  schema: matching(/^\s*(\[[\s\S]*\]\s*|[^:[]+:[A-Za-z_]+([:,].*)?)?$/),
  parse: parsePlacement,
  fromJson: (value) => (Array.isArray(value) ? JSON.stringify(value) : null),
  format: formatPlacement,
};

function inRange(value: number | null, min: number, max: number): ParsedValue<number> {
  return value === null || value < min || value > max ? null : { value };
}
