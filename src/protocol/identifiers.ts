import * as z from 'zod';

/** The name of a slot: `etcd-0` … `etcd-6`. */
export const slotName = z.string().regex(/^etcd-\d{1,2}$/, 'must look like etcd-0');
/** The ID of an etcd member or cluster as etcd prints it: lower-case hexadecimal without leading zeros. */
export const etcdId = z.string().regex(/^[0-9a-f]{1,16}$/, 'must be a hexadecimal etcd ID');
/** A revision or raft index as a decimal string, because JSON numbers cannot hold 64 bits. */
export const uint64Text = z.string().regex(/^\d{1,20}$/, 'must be a decimal integer');
/** The term and index of an entry in the raft log. */
export const logPosition = z.strictObject({ term: uint64Text, index: uint64Text });
/** Unix time in milliseconds. */
export const wallMs = z.number();
/** The name that a user or program gives for itself in a request. It is unverified and only for display. */
export const operatorName = z.string().min(1).max(200);
/** Only odd sizes are allowed. An even size gains nothing: four members tolerate no more failures than three. */
export const CLUSTER_SIZES = [1, 3, 5, 7] as const;
export const DEFAULT_CLUSTER_SIZE = 3;

/** Builds a member's task ID. Mesos allows up to 255 characters, and rejects slashes and whitespace. */
export function taskIdOf(slot: string, freshId: string): string {
  return `${slot}__${freshId}`;
}

/** Builds the ID of a name task, which publishes a member's client port in DNS. */
export function nameTaskIdOf(slot: string, freshId: string, isTls = false): string {
  return `${slot}-client__${isTls ? 'tls-' : ''}${freshId}`;
}

/** Whether a name task publishes a port that requires TLS. The ID says so, because it outlives the cluster record. */
export function isTlsNameTaskId(task: string): boolean {
  return task.includes('-client__tls-');
}

export function isNameTaskId(task: string): boolean {
  return NAME_TASK_ID.test(task);
}

/** Extracts the slot name from a task ID. Returns `null` if the ID has an unknown format. */
export function slotOfTask(task: string): string | null {
  return TASK_ID.exec(task)?.[1] ?? null;
}

const NAME_TASK_ID = /^etcd-\d{1,2}-client__/;
const TASK_ID = /^(etcd-\d{1,2})(?:-client)?__/;

/** A `sort` comparator for integers that are encoded as decimal strings. */
export function compareUint64(left: string, right: string): number {
  const difference = BigInt(left) - BigInt(right);
  return difference < 0n ? -1 : difference > 0n ? 1 : 0;
}

/** Returns the highest of the integers, or `0` if there are none. */
export function highestUint64(values: readonly string[]): string {
  return values.reduce((highest, value) => (compareUint64(value, highest) > 0 ? value : highest), '0');
}

/** Makes a framework name usable as a directory, role or znode name: `/team/etcd` becomes `team__etcd`. */
export function flattenFrameworkName(frameworkName: string): string {
  return frameworkName.replace(/^\//, '').replaceAll('/', '__');
}
