import { command, joinMessages, sentences } from '../base/message.ts';
import { formatBytes } from '../base/quantities.ts';
import type { UndoClient } from '../etcd/undo-port.ts';
import { asEntry, type Entry } from './history/entry.ts';
import type { Scope } from './history/selection.ts';
import { namespaceKeyOf, type ObjectKey, objectKeyOf } from './kubernetes/keys.ts';
import { matchNames, nameText, type ObjectName } from './kubernetes/names.ts';
import { storedObjectOf } from './kubernetes/stored-objects.ts';
import type { UndoPlan } from './plan.ts';
import { notServing, UndoError } from './undo-error.ts';

type NamespaceScope = Scope & { readonly kind: 'namespace' };

/** @param mayBeAbsent whether the undo may go back to a moment before the namespace was created */
export async function checkPastNamespace(
  { text: name, etcdPrefix }: NamespaceScope,
  past: AsyncIterable<Entry>,
  {
    revision,
    mayBeAbsent,
    hasLog,
  }: { readonly revision: bigint; readonly mayBeAbsent: boolean; readonly hasLog: boolean },
): Promise<void> {
  const key = namespaceKeyOf(etcdPrefix, name);
  let entry: Entry | null = null;
  for await (const each of past) {
    if (each.key.equals(key)) entry = each;
    if (each.key.compare(key) >= 0) break;
  }
  if (entry === null ? mayBeAbsent : storedObjectOf(entry, [etcdPrefix])?.isTerminating !== true) return;
  const what =
    entry === null
      ? `there was no namespace ${name} below ${etcdPrefix}`
      : `namespace ${name} was already being deleted`;
  if (!hasLog) {
    throw new UndoError('no-namespace', `${what} at revision ${revision}`, {
      hint: 'Use a snapshot from before its deletion.',
    });
  }
  throw new UndoError('no-namespace', `${what} at revision ${revision}`, {
    hint: sentences`To find the revision just before its deletion, run ${command('backup log --namespace', name, '--summary')}.`,
  });
}

/** Returns the names that no object had, unless that holds for all. */
export async function checkPastObjects(
  { names, etcdPrefix }: Scope & { readonly kind: 'object' },
  past: AsyncIterable<Entry>,
  revision: bigint,
): Promise<ObjectName[]> {
  const isNamed = matchNames(names);
  const found: ObjectKey[] = [];
  for await (const { key } of past) {
    const object = objectKeyOf(key, [etcdPrefix]);
    if (object !== null && isNamed(object)) found.push(object);
  }

  const unknown = names.filter((name) => !found.some(matchNames([name])));
  if (found.length > 0) return unknown;
  throw new UndoError(
    'no-object',
    `there was no ${unknown.map(nameText).join(' and no ')} at revision ${revision}`,
    {
      hint: sentences`Check the kind and the namespace. A custom kind needs its full name, not a short one, and a namespace only if its objects have one. To find what was deleted, and when, run ${command('backup log --summary')}.`,
    },
  );
}

/** @param whyNoStop why this undo could not have stopped a deletion, or `null` */
export async function checkPresentNamespace(
  { text: name, etcdPrefix }: NamespaceScope,
  client: UndoClient,
  whyNoStop: string | null,
  signal: AbortSignal,
): Promise<void> {
  const [entry] = await client.get([namespaceKeyOf(etcdPrefix, name)], signal);
  if (entry === undefined || storedObjectOf(asEntry(entry), [etcdPrefix])?.isTerminating !== true) return;
  if (whyNoStop !== null) {
    throw new UndoError(
      'namespace-terminating',
      `namespace ${name} is still terminating, and this cannot be stopped: ${whyNoStop}`,
      {
        hint: 'Give its volumes the policy Retain at once, or Kubernetes erases them. Repeat this undo when the namespace is gone.',
      },
    );
  }
  throw new UndoError(
    'namespace-terminating',
    `namespace ${name} is still terminating, and the archive does not show that this began after --to`,
    {
      hint: joinMessages([
        'Do not wait: Kubernetes erases its volumes, unless their policy is Retain. To find the command that stops ',
        sentences`the deletion, run ${command('backup log --namespace', name, '--summary')}.`,
      ]),
    },
  );
}

export type MemberSpace = Readonly<Record<'dbSizeBytes' | 'dbSizeInUseBytes' | 'quotaBytes', number | null>>;

/** A record can fill as little as half of its pages, and takes about this much more than its key and value. */
const PAGE_FACTOR = 2;
const RECORD_BYTES = 64;

/** Refuses writes that could take a database over its quota, which would make the whole cluster refuse writes. */
export function checkQuota(
  plan: Pick<UndoPlan, 'count' | 'sizeBytes'>,
  members: readonly MemberSpace[],
): void {
  const databases = members.flatMap(({ dbSizeBytes, dbSizeInUseBytes, quotaBytes }) =>
    dbSizeBytes === null || quotaBytes === null
      ? []
      : [{ dbSizeBytes, dbSizeInUseBytes: dbSizeInUseBytes ?? dbSizeBytes, quotaBytes }],
  );
  if (databases.length === 0) throw notServing();
  const neededBytes = PAGE_FACTOR * (plan.sizeBytes + plan.count * RECORD_BYTES);
  // etcd fills free pages first, but compares the size of the whole file and of each request with the quota.
  const tight = databases.find(
    ({ dbSizeBytes, dbSizeInUseBytes, quotaBytes }) =>
      Math.max(dbSizeBytes, dbSizeInUseBytes + neededBytes) + Math.min(neededBytes, REQUEST_BYTES) >
      quotaBytes,
  );
  if (plan.count === 0 || tight === undefined) return;
  throw new UndoError(
    'over-quota',
    `the keys may need ${formatBytes(neededBytes)}, but a member's database has ${formatBytes(tight.dbSizeBytes)} ` +
      `(${formatBytes(tight.dbSizeInUseBytes)} in use) of its quota of ${formatBytes(tight.quotaBytes)}`,
    {
      hint: sentences`Nothing was changed. Undo a longer prefix at a time, or make room: see ${command('space')}. Without a scheduler, compact and defragment with etcdctl.`,
    },
  );
}

/** The size up to which writes share a transaction. */
export const REQUEST_BYTES = 512 * 1024;
