import { type FoundScope, findScope, type GivenScope } from '../../undo/history/history.ts';
import type { PastKeys } from '../../undo/history/keys-at.ts';
import { findSnapshotScope } from '../../undo/history/snapshot.ts';
import { type ObjectKey, objectKeyOf } from '../../undo/kubernetes/keys.ts';
import { matchNames, nameText } from '../../undo/kubernetes/names.ts';
import type { GetFlags } from './history-flags.ts';
import { pointText } from './history-text.ts';
import { momentsOf, reading, readingSnapshot, remark, remarkOnEnd, remarkOnEpochs } from './stream-output.ts';

/** What `backup get` has read, from an archive or a snapshot file. */
export interface SelectedKeys extends FoundScope {
  readonly keys: PastKeys;
  /** `0` for a snapshot, which does not have it. */
  readonly clusterId: string;
  readonly revision: bigint;
  /** The moment, for a person. */
  readonly point: string;
}

export async function withSelectedKeys(
  given: GivenScope,
  flags: GetFlags,
  use: (selected: SelectedKeys) => Promise<void>,
): Promise<void> {
  const { snapshot: location, at: moment, workDir } = flags;
  // An export judges each object by the kind and the namespace in its key.
  const needsPrefixes = flags.export === true;

  if (location !== undefined) {
    return await readingSnapshot({ location, moment, workDir }, async (snapshot) => {
      const found = await findSnapshotScope(given, snapshot, needsPrefixes);
      const keys = await snapshot.keys(found.selection);
      await use({ ...found, keys, clusterId: '0', revision: snapshot.revision, point: pointText(snapshot) });
    });
  }

  await reading(flags, { moments: momentsOf([moment], flags) }, async (history) => {
    await remarkOnEpochs(history, [moment], flags);
    const plan = await history.plan(moment, flags.epoch);
    const found = await findScope(given, history, { ...plan, needsPrefixes });
    const keys = await history.keysAt(plan, found.selection);

    const { clusterId } = plan.ancestry.epoch.document;
    await use({ ...found, keys, clusterId, revision: plan.revision, point: pointText(plan) });
    await remarkOnEnd(history, plan);
  });
}

/** Names each `--object` that selects nothing, and returns whether there is one. */
export async function remarkOnAbsent({ scope, keys, etcdPrefixes, point }: SelectedKeys): Promise<boolean> {
  if (scope.kind !== 'object') return false;

  const objects: ObjectKey[] = [];
  for await (const { key } of keys) objects.push(...[objectKeyOf(key, etcdPrefixes) ?? []].flat());

  const absent = scope.names.filter((name) => !objects.some(matchNames([name])));
  for (const name of absent) remark(`There was no ${nameText(name)} at ${point}.`);
  return absent.length > 0;
}
