import { hash } from 'node:crypto';
import { laterOf } from '../../backup/backend/revision-key.ts';
import { encodeFields } from '../../etcd/protobuf.ts';
import { isProtobuf } from './api-types.ts';
import { type Edit, editValue, filter, remove, replace } from './edit-value.ts';
import { Fields } from './fields.ts';
import type { ObjectKey } from './keys.ts';
import { hasStatus } from './kinds.ts';
import { readFrom } from './objects.ts';
import { CLAIMS, NODES, SERVICES, VOLUMES } from './types.ts';

/*
 * Many controllers skip an object whose generation they have observed already, or remember what they found for it. So
 * what an undo writes gets a generation that the object has never had (rule D6).
 */

const GENERATION = 'metadata.generation';
const OBSERVED = ['status.observedGeneration', 'status.conditions.observedGeneration'];
/** A DaemonSet takes a pod that has this number for up to date, whatever its template. */
const TEMPLATE_GENERATION = 'deprecated.daemonset.template.generation';
/** The annotations in which Kubernetes counts templates. */
export const COUNTERS = ['deployment.kubernetes.io/revision', TEMPLATE_GENERATION];

/** These have a status, but no generation. */
const UNCOUNTED = ['namespaces', NODES, SERVICES, CLAIMS, VOLUMES, 'resourcequotas'];

/** Judges by the kind, for an object that cannot be read. */
export function mayHaveGeneration(object: ObjectKey): boolean {
  return hasStatus(object) && !UNCOUNTED.includes(object.resource);
}

/** Returns 0 if the object has none, or cannot be read. */
export function generationOf(value: Buffer): bigint {
  return countIn(readFrom(value, (stored) => stored.texts(GENERATION)[0]));
}

/** Gives an object a generation above its own and above `highest`. One that has none gets none. */
export function withNextGeneration(value: Buffer, highest: bigint): Buffer {
  const own = generationOf(value);
  if (own === 0n) return value;

  return editValue(value, [replace(GENERATION, [laterOf(own, highest) + 1n])]) ?? value;
}

/** What is compared of an object. It lacks the generation, and what a controller writes just to acknowledge one. */
export function withoutGeneration(value: Buffer): Buffer {
  if (generationOf(value) === 0n) return value;

  const edits = [GENERATION, ...OBSERVED, 'metadata.managedFields.time'].map(remove);
  return readFrom(value, () => editValue(value, edits)) ?? value;
}

/**
 * A digest of what clients have asked for in an object. It lacks all that a controller writes in answer to a generation.
 * Returns `null` if the object has no generation.
 */
export function desiredStateOf(object: ObjectKey, value: Buffer): string | null {
  if (generationOf(value) === 0n) return null;

  const edits = [remove(GENERATION), remove('metadata.managedFields'), ...counterRemovals(value)];
  if (hasStatus(object)) edits.push(remove('status'));
  return hash('sha256', readFrom(value, () => editValue(value, edits)) ?? value, 'base64');
}

/** Whether a later generation asks for the same as `past`, and its controller has answered it. */
export function isReconciledAgain(object: ObjectKey, past: Buffer, present: Buffer): boolean {
  const generation = generationOf(present);
  if (generation <= generationOf(past)) return false;

  const observed = readFrom(present, (stored) => OBSERVED.flatMap((path) => stored.texts(path)));
  if (!observed?.includes(String(generation))) return false;
  return desiredStateOf(object, past) === desiredStateOf(object, present);
}

/**
 * Counts a DaemonSet's templates as kube-apiserver would if `past` replaced `present`. With its old number, a later
 * template would get a number that pods already have, and would not be rolled out. Returns `null` for any other kind.
 */
export function withTemplateGeneration(
  { resource }: ObjectKey,
  past: Buffer,
  present: Buffer,
): Buffer | null {
  if (resource !== 'daemonsets') return null;

  const then = readFrom(past, readTemplate);
  const now = readFrom(present, readTemplate);
  if (!then?.generation || !now?.generation) return null;

  const generation = then.sum === now.sum ? now.generation : laterOf(then.generation, now.generation) + 1n;
  return editValue(past, [annotationEdit(past, String(generation))]);
}

function counterRemovals(value: Buffer): Edit[] {
  if (!isProtobuf(value))
    return COUNTERS.map((name) => ({
      path: ['metadata', 'annotations', name],
      isList: false,
      change: () => [],
    }));

  return [filter('metadata.annotations', (pair) => !COUNTERS.includes(pair.texts('key')[0] ?? ''))];
}

function readTemplate(set: Fields): { readonly sum: number | undefined; readonly generation: bigint } {
  // Annotations are one object in JSON, and a list of pairs in protobuf.
  const [generation] = set
    .each('metadata.annotations')
    .flatMap((each) => (isTemplatePair(each) ? each.texts('value') : each.nodesAt(TEMPLATE_GENERATION)));
  return { sum: set.each('spec.template')[0]?.checksum(0), generation: countIn(generation) };
}

function annotationEdit(value: Buffer, text: string): Edit {
  const path = ['metadata', 'annotations'];
  if (!isProtobuf(value))
    return { path: [...path, TEMPLATE_GENERATION], isList: false, change: () => [text] };

  const pair = encodeFields([
    [1, TEMPLATE_GENERATION],
    [2, text],
  ]);
  return {
    path,
    isList: true,
    change: (pairs, type) => pairs.map((each) => (isTemplatePair(new Fields(each, type)) ? pair : each)),
  };
}

function isTemplatePair(annotation: Fields): boolean {
  return annotation.texts('key').includes(TEMPLATE_GENERATION);
}

/** Returns 0 for anything but a number that Kubernetes could have counted to. */
function countIn(text: unknown): bigint {
  return typeof text === 'string' && /^\d{1,15}$/.test(text) ? BigInt(text) : 0n;
}
