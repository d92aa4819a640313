/**
 * Validates JSON from Mesos masters as leniently as protobuf does. Only essential fields are required. Unknown fields
 * and values are kept. The validators are handwritten because zod is four times slower, and a single event can contain
 * 10,000 offers.
 */

/** A validator. Returns the validated value (usually the input itself), or a {@link ShapeMismatch} if it is invalid. */
export type Shape = (value: unknown) => unknown;

export class ShapeMismatch {
  /** The message, prefixed with the value's path, such as `.id.value must be a string, but is 7`. */
  readonly problem: string;

  constructor(problem: string) {
    this.problem = problem;
  }

  within(path: string): ShapeMismatch {
    return new ShapeMismatch(path + this.problem);
  }
}

export const text: Shape = (value) => (typeof value === 'string' ? value : mismatch('a string', value));
/** Accepts a number or a numeric string, because protobuf encodes 64-bit integers as strings in JSON. */
export const number: Shape = (value) => {
  const read = typeof value === 'string' && value.trim() !== '' ? Number(value) : value;
  return typeof read === 'number' && Number.isFinite(read) ? read : mismatch('a number', value);
};
export const flag: Shape = (value) => (typeof value === 'boolean' ? value : mismatch('a boolean', value));
export const anything: Shape = (value) => value;

export function oneOf(values: readonly string[]): Shape {
  const known: ReadonlySet<unknown> = new Set(values);
  return (value) => (known.has(value) ? value : mismatch(`one of ${values.join(', ')}`, value));
}

/** @param mayOmit whether an invalid item may be dropped. By default, an invalid item invalidates the list. */
export function listOf(item: Shape, mayOmit: (item: unknown) => boolean = () => false): Shape {
  return (value) => {
    if (!Array.isArray(value)) return mismatch('a list', value);
    let kept: unknown[] | null = null;
    for (let index = 0; index < value.length; index += 1) {
      const read = item(value[index]);
      if (read instanceof ShapeMismatch) {
        if (!mayOmit(value[index])) return read.within(`[${index}]`);
        kept ??= value.slice(0, index);
      } else if (kept === null) value[index] = read;
      else kept.push(read);
    }
    return kept ?? value;
  };
}

/** Validates a list and drops all invalid items. */
export function anyOf(item: Shape): Shape {
  return listOf(item, () => true);
}

export interface Fields {
  /** Fields that must be present and valid. */
  readonly required?: Readonly<Record<string, Shape>>;
  /** Fields that may be missing. If such a field is present but invalid, the entire object is rejected. */
  readonly decisive?: Readonly<Record<string, Shape>>;
  /** Fields that may be missing, and are dropped if invalid. */
  readonly optional?: Readonly<Record<string, Shape>>;
  /** Enum fields. A missing field defaults to `UNKNOWN`, the name that Mesos uses for unknown values. */
  readonly enums?: readonly string[];
  /** List fields. Mesos omits empty lists, so a missing field defaults to `[]`. */
  readonly lists?: Readonly<Record<string, Shape>>;
}

export function record(fields: Fields): Shape {
  const { enums = [] } = fields;
  const required = Object.entries(fields.required ?? {});
  const decisive = Object.entries(fields.decisive ?? {});
  const optional = Object.entries(fields.optional ?? {});
  const lists = Object.entries(fields.lists ?? {});
  return (value) => {
    if (!isRecord(value)) return mismatch('an object', value);
    for (const [name, shape] of required) {
      if (value[name] === undefined) return new ShapeMismatch(`.${name} is missing`);
      const problem = readField(value, name, shape);
      if (problem !== null) return problem;
    }
    for (const [name, shape] of decisive) {
      const problem = value[name] === undefined ? null : readField(value, name, shape);
      if (problem !== null) return problem;
    }
    for (const name of enums) {
      if (typeof value[name] !== 'string') value[name] = 'UNKNOWN';
    }
    for (const [name, shape] of lists) {
      value[name] ??= [];
      const problem = readField(value, name, shape);
      if (problem !== null) return problem;
    }
    for (const [name, shape] of optional) {
      if (value[name] !== undefined && readField(value, name, shape) !== null) delete value[name];
    }
    return value;
  };
}

function readField(object: Record<string, unknown>, name: string, shape: Shape): ShapeMismatch | null {
  const before = object[name];
  const read = shape(before);
  if (read instanceof ShapeMismatch) return read.within(`.${name}`);
  if (read !== before) object[name] = read;
  return null;
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** How much of an invalid value is quoted in an error message. */
const SHOWN_CHARS_MAX = 60;

function mismatch(expected: string, value: unknown): ShapeMismatch {
  const shown = value === undefined ? 'missing' : JSON.stringify(value);
  const cut = shown.length > SHOWN_CHARS_MAX ? `${shown.slice(0, SHOWN_CHARS_MAX)}…` : shown;
  return new ShapeMismatch(` must be ${expected}, but is ${cut}`);
}

/** Matches `NaN` and `Infinity`. Also matches string literals, so that their contents can be skipped. */
const STRING_OR_NON_FINITE = /"[^"\\]*(?:\\.[^"\\]*)*"|NaN|-?Infinity/g;

/**
 * Parses JSON from a Mesos master. Mesos 1.10 and later can write `NaN` and `Infinity`, which are not valid JSON. These
 * values are converted to `null`. Throws a `SyntaxError` for any other invalid JSON.
 */
export function parseMasterJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (error) {
    if (!/NaN|Infinity/.test(json)) throw error;
    return JSON.parse(
      json.replaceAll(STRING_OR_NON_FINITE, (found) => (found.startsWith('"') ? found : 'null')),
    );
  }
}
