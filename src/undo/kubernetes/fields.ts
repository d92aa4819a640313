import { crc32 } from 'node:zlib';
import { jsonOf } from '../../base/body.ts';
import { decodeFields, FieldCursor } from '../../etcd/protobuf.ts';
import { bufferOf } from '../history/entry.ts';
import { RecentMap } from '../history/recent-map.ts';
import { type ApiStep, type ApiType, isProtobuf, NO_TYPE, openEnvelope } from './api-types.ts';
import { isTooDeep } from './exact-json.ts';

const OPENING_BRACE = 0x7b;

/**
 * Reads a stored object in protobuf or JSON. A path has the names of JSON, such as `spec.nodeName`.
 * A part is decoded when it is read, which throws an `EtcdError` if it is malformed.
 */
export class Fields {
  /** The bytes of a protobuf message, parsed JSON, or a scalar of either. */
  readonly #node: unknown;
  readonly #type: ApiType;

  constructor(node: unknown, type: ApiType) {
    this.#node = node;
    this.#type = type;
  }

  /** A value in any other format has no fields. */
  static ofValue(value: Buffer): Fields {
    if (value[0] === OPENING_BRACE) return new Fields(jsonOf(value.toString()), NO_TYPE);
    if (!isProtobuf(value)) return NO_FIELDS;

    const { raw, type } = openEnvelope(value);
    return new Fields(raw, type);
  }

  /** The text of a scalar. */
  get text(): string {
    return textOf(this.#node);
  }

  each(path: string): readonly Fields[] {
    let found: readonly Fields[] = [this];
    for (const step of stepsOf(path)) {
      const children: Fields[] = [];
      for (const parent of found) {
        const type = parent.#type.stepsTo(step).at(-1)?.type ?? NO_TYPE;
        for (const node of parent.nodesAt(step)) children.push(new Fields(node, type));
      }
      found = children;
    }
    return found;
  }

  /** Leaves out empty values. */
  texts(path: string): readonly string[] {
    const texts: string[] = [];
    for (const { text } of this.each(path)) if (text !== '') texts.push(text);
    return texts;
  }

  isTrue(path: string): boolean {
    return this.each(path).some((child) => child.#node === true || child.#node === 1n);
  }

  /** Kubernetes stores whole seconds. */
  timeMs(path: string): number | null {
    const [time] = this.each(path);
    if (time === undefined) return null;

    const ms =
      typeof time.#node === 'string' ? Date.parse(time.#node) : 1000 * Number(time.texts('seconds')[0]);
    return Number.isNaN(ms) ? null : ms;
  }

  /** Continues a checksum with all fields but some. JSON that is too deep adds nothing. */
  checksum(earlier: number, without: readonly string[] = []): number {
    const node = this.#node;
    if (!(node instanceof Uint8Array)) {
      const kept = Object.entries(node ?? {}).filter(([name]) => !without.includes(name));
      return kept.length === 0 || isTooDeep(node) ? earlier : crc32(JSON.stringify(kept), earlier);
    }
    if (without.length === 0) return crc32(node, earlier);

    const numbers = without.map((name) => this.#type.stepsTo(name)[0]?.number);
    let sum = earlier;
    for (const [number, values] of decodeFields(node)) {
      if (numbers.includes(number)) continue;
      for (const value of values)
        sum = crc32(typeof value === 'bigint' ? String(value) : value, (sum + number) >>> 0);
    }
    return sum;
  }

  /** The values of one field as they are stored. */
  nodesAt(step: string): readonly unknown[] {
    const node = this.#node;
    if (node instanceof Uint8Array) return valuesAt(node, this.#type.stepsTo(step));
    if (typeof node !== 'object' || node === null) return [];
    return [Reflect.get(node, step) ?? []].flat();
  }
}

export const NO_FIELDS = new Fields(null, NO_TYPE);

/** A summary follows the same few paths millions of times. */
const splitPaths = new RecentMap<readonly string[]>();

function stepsOf(path: string): readonly string[] {
  const known = splitPaths.get(path);
  if (known !== undefined) return known;

  const steps = path.split('.');
  splitPaths.set(path, steps);
  return steps;
}

/** A custom object can have anything where a scalar is expected, and `String` throws for some of that. */
export function textOf(node: unknown): string {
  if (node instanceof Uint8Array) return bufferOf(node).toString();
  return typeof node === 'object' ? '' : String(node);
}

/** Stepping through a message for each field costs less than making objects of all its fields once. */
function valuesAt(message: Uint8Array, steps: readonly ApiStep[]): readonly unknown[] {
  const number = steps[0]?.number;
  const values: unknown[] = [];
  for (const field = new FieldCursor(message); field.next(); )
    if (field.number === number) values.push(field.value());
  if (steps.length < 2) return values;

  return values.flatMap((inline) => (inline instanceof Uint8Array ? valuesAt(inline, steps.slice(1)) : []));
}
