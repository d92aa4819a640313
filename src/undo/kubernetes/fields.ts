import { crc32 } from 'node:zlib';
import { jsonOf } from '../../base/body.ts';
import { decodeFields, type ProtoFields } from '../../etcd/protobuf.ts';
import { bufferOf } from '../history/entry.ts';
import { type ApiStep, type ApiType, isProtobuf, NO_TYPE, openEnvelope } from './api-types.ts';

const OPENING_BRACE = 0x7b;

/**
 * Reads a stored object in protobuf or JSON. A path has the names of JSON, such as `spec.nodeName`.
 * A part is decoded when it is first read, which throws an `EtcdError` if it is malformed.
 */
export class Fields {
  /** The bytes of a protobuf message, parsed JSON, or a scalar of either. */
  readonly #node: unknown;
  readonly #type: ApiType;
  #decoded: ProtoFields | undefined;
  #children: Map<string, readonly Fields[]> | undefined;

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
    const dot = path.indexOf('.');
    if (dot < 0) return this.#step(path);

    const rest = path.slice(dot + 1);
    return this.#step(path.slice(0, dot)).flatMap((child) => child.each(rest));
  }

  /** Leaves out empty values. */
  texts(path: string): readonly string[] {
    const dot = path.lastIndexOf('.');
    const parents = dot < 0 ? [this] : this.each(path.slice(0, dot));
    const texts: string[] = [];

    for (const parent of parents) {
      for (const node of parent.nodesAt(path.slice(dot + 1))) {
        const text = textOf(node);
        if (text !== '') texts.push(text);
      }
    }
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

  /** Continues a checksum with all fields but some. */
  checksum(earlier: number, without: readonly string[] = []): number {
    const node = this.#node;
    if (!(node instanceof Uint8Array)) {
      const kept = Object.entries(node ?? {}).filter(([name]) => !without.includes(name));
      return kept.length === 0 ? earlier : crc32(JSON.stringify(kept), earlier);
    }
    if (without.length === 0) return crc32(node, earlier);

    const numbers = without.map((name) => this.#type.stepsTo(name)[0]?.number);
    let sum = earlier;
    for (const [number, values] of this.#decode(node)) {
      if (numbers.includes(number)) continue;
      for (const value of values)
        sum = crc32(typeof value === 'bigint' ? String(value) : value, (sum + number) >>> 0);
    }
    return sum;
  }

  #step(step: string): readonly Fields[] {
    const known = this.#children?.get(step);
    if (known !== undefined) return known;

    const type = this.#type.stepsTo(step).at(-1)?.type ?? NO_TYPE;
    const children = this.nodesAt(step).map((node) => new Fields(node, type));
    this.#children ??= new Map();
    this.#children.set(step, children);
    return children;
  }

  /** The values of one field as they are stored. */
  nodesAt(step: string): readonly unknown[] {
    const node = this.#node;
    if (node instanceof Uint8Array) return valuesAt(this.#decode(node), this.#type.stepsTo(step));
    if (typeof node !== 'object' || node === null) return [];
    return [Reflect.get(node, step) ?? []].flat();
  }

  #decode(bytes: Uint8Array): ProtoFields {
    this.#decoded ??= decodeFields(bytes);
    return this.#decoded;
  }
}

export const NO_FIELDS = new Fields(null, NO_TYPE);

export function textOf(node: unknown): string {
  return String(node instanceof Uint8Array ? bufferOf(node) : node);
}

function valuesAt(fields: ProtoFields, steps: readonly ApiStep[]): readonly unknown[] {
  const values = (steps[0] && fields.get(steps[0].number)) ?? [];
  if (steps.length < 2) return values;

  return values.flatMap((inline) =>
    inline instanceof Uint8Array ? valuesAt(decodeFields(inline), steps.slice(1)) : [],
  );
}
