import { decodeFields, encodeFields, type ProtoField, type ProtoValue } from '../../etcd/protobuf.ts';
import { bufferOf } from '../history/entry.ts';
import { retentionOwners } from './controlled-pods.ts';
import { Fields, PROTOBUF } from './fields.ts';
import type { KubeObject } from './objects.ts';
import { DEFINITIONS } from './types.ts';

/*
 * Takes the mark for deletion out of a stored object, and leaves the rest as it is now. Writing an earlier value would
 * need a full backup, and would also revert the policy `Retain` that the operator has just given a volume.
 */

/** Sets the field at a path such as `status:3.phase:1`. `change` gets and returns a list, also for a single value. */
interface Edit {
  readonly path: string;
  readonly isList: boolean;
  change(values: readonly unknown[]): readonly unknown[];
}

/** kube-apiserver adds these when it marks an object. */
const ADDED_FINALIZERS = ['foregroundDeletion', 'orphan', 'customresourcecleanup.apiextensions.k8s.io'];
/** Without it, the next deletion of the Namespace would leave all its objects behind. */
const NAMESPACE_FINALIZER = 'kubernetes';

const COMMON_EDITS: readonly Edit[] = [
  remove('metadata:1.deletionTimestamp:9'),
  remove('metadata:1.deletionGracePeriodSeconds:10'),
  filter('metadata:1.finalizers:14', (name) => !ADDED_FINALIZERS.includes(textOf(name))),
];

const NAMESPACE_EDITS: readonly Edit[] = [
  {
    path: 'spec:2.finalizers:1',
    isList: true,
    change: (names) =>
      names.map(textOf).includes(NAMESPACE_FINALIZER) ? names : [...names, NAMESPACE_FINALIZER],
  },
  {
    path: 'status:3.phase:1',
    isList: false,
    change: (phases) => (phases.map(textOf).includes('Terminating') ? ['Active'] : phases),
  },
  // All conditions of a Namespace describe its deletion.
  remove('status:3.conditions:2'),
];

const DEFINITION_EDITS: readonly Edit[] = [
  filter(
    'status:3.conditions:1',
    (condition) => !new Fields(condition).texts('type:1').includes('Terminating'),
  ),
];

/**
 * Returns `null` if the value shows no trace of a deletion.
 * @param object what `value` holds. It must be readable.
 */
export function unmarkedValue(object: KubeObject, value: Buffer): Buffer | null {
  const edits = [...COMMON_EDITS, ...retentionEdits(object)];
  if (object.isNamespace) edits.push(...NAMESPACE_EDITS);
  if (object.resource === DEFINITIONS) edits.push(...DEFINITION_EDITS);
  return editValue(value, edits);
}

/**
 * Frees a StatefulSet's claim from the set and its pod, so that it can be written before the set, and outlasts the pod.
 * The set's controller adds the owner again that its policy asks for. Returns `null` for any other value.
 */
export function disownedClaim(object: KubeObject, value: Buffer): Buffer | null {
  const edits = retentionEdits(object);
  return edits.length === 0 ? null : editValue(value, edits);
}

/**
 * Gives the past value of a Job or CronJob the status that it has now. That is its controller's only record of the work
 * that is done, which would otherwise be done again. Returns `null` for any other value.
 * @param object what `present` holds. It must be readable.
 */
export function withPresentStatus(object: KubeObject, past: Buffer, present: Buffer): Buffer | null {
  if (object.resource !== 'jobs' && object.resource !== 'cronjobs') return null;
  if (isProtobuf(past) !== isProtobuf(present)) return null;

  const status = Fields.ofValue(present).nodesAt('status:3');
  return editValue(past, [{ path: 'status:3', isList: false, change: () => status }]);
}

function isProtobuf(value: Buffer): boolean {
  return value.toString('latin1', 0, PROTOBUF.length) === PROTOBUF;
}

function retentionEdits(object: KubeObject): Edit[] {
  return retentionOwners(object).map(({ mark }) =>
    filter('metadata:1.ownerReferences:13', (owner) => new Fields(owner).texts('uid:4')[0] !== mark),
  );
}

function editValue(value: Buffer, edits: readonly Edit[]): Buffer | null {
  if (isProtobuf(value)) {
    const header = Buffer.from(PROTOBUF);
    const stored = value.subarray(header.length);
    let edited: Uint8Array = stored;
    for (const edit of edits) edited = editMessage(edited, ['raw:2', ...edit.path.split('.')], edit);
    return edited === stored ? null : Buffer.concat([header, edited]);
  }

  const stored: unknown = JSON.parse(value.toString(), keepDigits);
  let edited = stored;
  for (const edit of edits) edited = editJson(edited, edit.path.split('.'), edit);
  return edited === stored ? null : Buffer.from(`${JSON.stringify(edited)}\n`);
}

function remove(path: string): Edit {
  return filter(path, () => false);
}

function filter(path: string, isKept: (value: unknown) => boolean): Edit {
  return { path, isList: true, change: (values) => (values.every(isKept) ? values : values.filter(isKept)) };
}

/** Returns `message` itself if nothing changes. */
function editMessage(message: Uint8Array, [step = '', ...rest]: readonly string[], edit: Edit): Uint8Array {
  const number = Number(step.split(':')[1]);
  const fields = new Map(decodeFields(message));
  const values = fields.get(number) ?? [];

  if (rest.length === 0) {
    const changed = edit.change(values);
    if (changed === values) return message;
    fields.set(number, changed.map(asProtoValue));
  } else {
    const child = values[0] instanceof Uint8Array ? values[0] : new Uint8Array();
    const changed = editMessage(child, rest, edit);
    if (changed === child) return message;
    fields.set(number, [changed]);
  }

  const sorted = [...fields].sort(([left], [right]) => left - right);
  return encodeFields(sorted.flatMap(([each, all]) => all.map((value): ProtoField => [each, value])));
}

/** Returns `node` itself if nothing changes. */
function editJson(node: unknown, [step = '', ...rest]: readonly string[], edit: Edit): unknown {
  const [name = ''] = step.split(':');
  const fields: Record<string, unknown> = typeof node === 'object' ? { ...node } : {};

  if (rest.length > 0) {
    const changed = editJson(fields[name], rest, edit);
    return changed === fields[name] ? node : { ...fields, [name]: changed };
  }

  const values = [fields[name] ?? []].flat();
  const changed = edit.change(values);
  if (changed === values) return node;
  return { ...fields, [name]: edit.isList && changed.length > 0 ? changed : changed[0] };
}

/** A definition's schema can have integers that are too large for a JavaScript number. */
function keepDigits(_name: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value !== 'number' || context?.source === undefined) return value;
  return (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(context.source);
}

function asProtoValue(value: unknown): ProtoValue {
  return value instanceof Uint8Array ? value : Buffer.from(String(value));
}

function textOf(value: unknown): string {
  return String(value instanceof Uint8Array ? bufferOf(value) : value);
}
