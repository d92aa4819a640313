import { type EtcdBackend, openBackend } from '../../backup/backend/backend.ts';
import { checkStructure } from '../../backup/backend/check-structure.ts';
import { laterOf } from '../../backup/backend/revision-key.ts';
import { databaseIn } from '../../backup/backend/snapshot-file.ts';
import { fillWorkFile } from '../../backup/bolt/fill-work-file.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestoreOptions } from '../../backup/restore/restore-options.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import { checkedContent, lacksHash } from '../../backup/restore/snapshot-check.ts';
import { etcdPrefixIn } from '../kubernetes/keys.ts';
import { entryOf } from './entry.ts';
import { type FoundScope, type GivenScope, type PastState, resolveScope } from './history.ts';
import { keysIn, readKeys } from './keys-at.ts';
import { HEARTBEATS } from './selection.ts';
import { mayBeOfCluster } from './snapshot-cluster.ts';

/* A snapshot file in place of an archive. It has every revision since etcd's last compaction, but no times. */

export interface SnapshotPoint {
  /** The file's path, or its URL without credentials. */
  readonly place: string;
  readonly revision: bigint;
}

export interface Snapshot extends PastState, SnapshotPoint {
  readonly hasChecksum: boolean;
  /** Returns `false` only if the file is known to be from none of these clusters, and `null` if it has no members. */
  mayBeOf(clusterIds: readonly string[]): Promise<boolean | null>;
}

interface SnapshotOptions extends Pick<RestoreOptions, 'work' | 'onProgress' | 'signal'> {
  readonly place: string;
  readonly moment: string;
}

/** Unpacks a file into the work directory, and checks it. Whoever owns that directory closes its files. */
export async function loadSnapshot(
  file: AsyncIterable<Uint8Array>,
  options: SnapshotOptions,
): Promise<Snapshot> {
  const { place, work, onProgress, signal } = options;
  const target = parseTarget(options.moment);
  if (target.kind !== 'head' && target.kind !== 'revision') {
    throw new RestoreError('bad-target', 'a snapshot file has revisions, but no times, backups or pins', {
      hint: 'Leave the moment out to get the keys as they were when the snapshot was taken.',
    });
  }

  const copy = await work.newFile('full');
  const onWritten = (done: number): void =>
    onProgress?.({ step: 'reading the snapshot', done, total: null, unit: 'bytes' });
  await fillWorkFile(copy, checkedContent(file, Number.POSITIVE_INFINITY), onWritten, signal);

  const hasChecksum = !lacksHash(copy.sizeBytes);
  const backend = await openBackend(hasChecksum ? databaseIn(copy) : copy);
  if (!hasChecksum) await checkStructure(backend);

  const revision = target.kind === 'head' ? backend.revision : target.revision;
  checkRevision(revision, backend);

  const span = { after: 0n, last: revision };
  const later = { after: revision, last: backend.revision };
  return {
    place,
    revision,
    hasChecksum,
    mayBeOf: (clusterIds) => mayBeOfCluster(backend, clusterIds),
    work,
    signal,
    keys: async (selection) =>
      await keysIn(backend, { selection, span, signal }, await work.newFile('result')),
    laterChanges: () => [],
    visitLaterValues: async (selection, visit) => {
      if (later.last === later.after) return;

      await readKeys(backend, { selection, span: later, signal }, async (key, record) => {
        if (record !== null) visit(key, entryOf(record).value);
      });
    },
  };
}

function checkRevision(revision: bigint, backend: EtcdBackend): void {
  if (backend.compactRevision <= revision && revision <= backend.revision) return;

  const first = laterOf(backend.compactRevision, 1n);
  throw new RestoreError(
    'unreachable',
    `the snapshot has revisions ${first} to ${backend.revision}, but not revision ${revision}`,
  );
}

/** Like `findScope`. The keys that a control plane renews show where it keeps its objects. */
export async function findSnapshotScope(
  given: GivenScope,
  snapshot: Snapshot,
  needsPrefixes: boolean,
): Promise<FoundScope> {
  return await resolveScope(given, needsPrefixes, async () => {
    const renewed = await snapshot.keys(HEARTBEATS);
    const prefixes = await Array.fromAsync(renewed, ({ key }) => etcdPrefixIn(key) ?? []);
    return [...new Set(prefixes.flat())].sort();
  });
}
