import { encodeFields, type ProtoValue, visitFields } from '../../etcd/protobuf.ts';
import {
  type ApiStep,
  type ApiType,
  isProtobuf,
  NO_TYPE,
  openEnvelope,
  PROTOBUF,
  RAW_NUMBER,
} from './api-types.ts';
import { isTooDeep, keepDigits, rawJson } from './exact-json.ts';
import { Fields } from './fields.ts';

/* Changes fields of a stored object in protobuf or JSON. Every other field keeps its bytes and its place. */

/** Sets one field. `change` gets and returns a list, also for a single value. It returns the same list to keep it. */
export interface Edit {
  /** Such as `['status', 'phase']`. It leads through every item of a list. */
  readonly path: readonly string[];
  readonly isList: boolean;
  change(values: readonly unknown[], type: ApiType): readonly unknown[];
}

export function filter(path: string, isKept: (value: Fields) => boolean): Edit {
  return {
    path: path.split('.'),
    isList: true,
    change: (values, type) => {
      const kept = values.filter((value) => isKept(new Fields(value, type)));
      return kept.length === values.length ? values : kept;
    },
  };
}

export function remove(path: string): Edit {
  return filter(path, () => false);
}

export function replace(path: string, values: readonly unknown[]): Edit {
  return { path: path.split('.'), isList: false, change: () => values };
}

/** Returns `null` if nothing changes. The value must be readable. */
export function editValue(value: Buffer, edits: readonly Edit[]): Buffer | null {
  if (isProtobuf(value)) {
    const stored = value.subarray(PROTOBUF.length);
    const raw: ApiStep = { number: RAW_NUMBER, type: openEnvelope(value).type };
    let edited: Uint8Array = stored;
    for (const edit of edits) edited = editMessage(edited, stepsAlong(raw, edit.path), edit);
    return edited === stored ? null : Buffer.concat([Buffer.from(PROTOBUF), edited]);
  }

  // In Latin-1, each byte is one character.
  const stored = value.toString('latin1');
  let edited = stored;
  for (const edit of edits) edited = editJson(edited, edit.path, edit);
  return edited === stored ? null : Buffer.from(edited, 'latin1');
}

interface StoredField {
  readonly number: number;
  readonly value: ProtoValue;
  /** With the tag. */
  readonly bytes: Uint8Array;
}

/** Returns no steps if the type has no such field. */
function stepsAlong(first: ApiStep, path: readonly string[]): readonly ApiStep[] {
  const steps = [first];
  for (const name of path) {
    const further = steps.at(-1)?.type.stepsTo(name) ?? [];
    if (further.length === 0) return [];
    steps.push(...further);
  }
  return steps;
}

/** Returns `message` itself if nothing changes. */
function editMessage(message: Uint8Array, [step, ...rest]: readonly ApiStep[], edit: Edit): Uint8Array {
  if (step === undefined) return message;

  const { number, type } = step;
  const fields = splitMessage(message);
  const values = fields.filter((field) => field.number === number).map(({ value }) => value);
  const changed = rest.length === 0 ? edit.change(values, type) : editChildren(values, rest, edit);
  if (changed === values) return message;

  // Kubernetes writes the fields in the order of their numbers.
  return Buffer.concat([
    ...fields.filter((field) => field.number < number).map(({ bytes }) => bytes),
    encodeFields(changed.map((value) => [number, asProtoValue(value)])),
    ...fields.filter((field) => field.number > number).map(({ bytes }) => bytes),
  ]);
}

/** Returns `values` itself if nothing changes. A message that is absent counts as empty. */
function editChildren(
  values: readonly ProtoValue[],
  path: readonly ApiStep[],
  edit: Edit,
): readonly ProtoValue[] {
  const children = values.length === 0 ? [new Uint8Array()] : values;
  const changed = children.map((child) =>
    child instanceof Uint8Array ? editMessage(child, path, edit) : child,
  );
  return changed.every((child, index) => child === children[index]) ? values : changed;
}

function splitMessage(message: Uint8Array): StoredField[] {
  const fields: StoredField[] = [];
  let start = 0;
  visitFields(message, (number, value, end) => {
    fields.push({ number, value, bytes: message.subarray(start, end) });
    start = end;
  });
  return fields;
}

function asProtoValue(value: unknown): ProtoValue {
  return value instanceof Uint8Array || typeof value === 'bigint' ? value : Buffer.from(String(value));
}

/** @param text a JSON value. Only an object, or a list of objects, can change. */
function editJson(text: string, path: readonly string[], edit: Edit): string {
  const [, head, body = '', tail] = /^(\s*[[{])(.*)([\]}]\s*)$/s.exec(text) ?? [];
  if (head === undefined) return text;

  const parts = splitAtCommas(body);
  const changed = head.endsWith('[')
    ? parts.map((item) => (item.trimStart().startsWith('{') ? editJson(item, path, edit) : item))
    : editMembers(parts, path, edit);
  return `${head}${changed.join(',')}${tail}`;
}

/** @param members each as `"name":value` */
function editMembers(
  members: readonly string[],
  [step = '', ...rest]: readonly string[],
  edit: Edit,
): readonly string[] {
  const name = JSON.stringify(step);
  const member = members.find((each) => each.trimStart().startsWith(name));
  const label = member?.slice(0, member.indexOf(':') + 1) ?? `${name}:`;
  const text = member?.slice(label.length);

  const changed = rest.length === 0 ? changeJson(text, edit) : editJson(text ?? '{}', rest, edit);
  if (member === undefined)
    return changed === undefined || changed === '{}' ? members : [...members, label + changed];

  const index = members.indexOf(member);
  return changed === undefined ? members.toSpliced(index, 1) : members.with(index, label + changed);
}

/** `undefined` stands for a field that is absent. One that is too deep stays as it is. */
function changeJson(text: string | undefined, edit: Edit): string | undefined {
  if (isTooDeep(JSON.parse(text ?? 'null'))) return text;

  const stored: unknown = JSON.parse(Buffer.from(text ?? 'null', 'latin1').toString(), keepDigits);
  const values = [stored ?? []].flat();
  const changed = edit.change(values, NO_TYPE);
  if (changed === values) return text;
  if (changed.length === 0) return undefined;

  const json = JSON.stringify(edit.isList ? changed : changed[0], (_name, value: unknown) =>
    typeof value === 'bigint' ? rawJson(String(value)) : value,
  );
  return Buffer.from(json).toString('latin1');
}

/** Splits the inside of an object or a list. */
function splitAtCommas(body: string): string[] {
  const parts: string[] = [];
  let start = 0;
  let depth = 0;
  let isInString = false;

  for (let index = 0; index < body.length; index += 1) {
    const character = body[index];
    if (character === '\\') index += 1;
    else if (character === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (character === '{' || character === '[') depth += 1;
    else if (character === '}' || character === ']') depth -= 1;
    else if (character === ',' && depth === 0) {
      parts.push(body.slice(start, index));
      start = index + 1;
    }
  }
  return body === '' ? [] : [...parts, body.slice(start)];
}
