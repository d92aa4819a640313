import { describeError } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import { fullKey, fullsPrefix } from '../format/object-keys.ts';
import { type Archive, scanEpochs } from '../log/archive.ts';
import { byRevision, scanFulls } from '../log/full.ts';
import { sizeOf } from '../log/log-segments.ts';
import type { ArchiveStore } from '../store/store-port.ts';

/**
 * Returns the archive as it would be if it also held the other place's newest full backup. Only full backups hold users
 * and roles, so the place that restores most revisions may have older ones (invariant S6).
 */
export async function withNewestFullOf(
  other: Archive,
  archive: Archive,
  signal: AbortSignal,
): Promise<Archive> {
  const own = (await scanEpochs(archive, signal)).sound.map(({ document }) => document);
  const shared = (await scanEpochs(other, signal)).sound.findLast(({ document }) =>
    own.some(({ epoch, clusterId }) => epoch === document.epoch && clusterId === document.clusterId),
  );
  if (shared === undefined || other.id !== archive.id) return archive;
  const { epoch } = shared.document;
  const full = (await scanFulls(other, shared, signal, 'recent')).sound.toSorted(byRevision).at(-1);
  if (full === undefined || (await sizeOf(archive, fullKey(epoch, full.name), signal))) return archive;
  const folder = `${fullsPrefix(epoch)}${full.name}/`;
  const lent = await Array.fromAsync(other.store.list(folder, { signal }));
  // The other place must not hold up a recovery that can do without it. The build skips a damaged backup, and says so.
  const asDamage = (error: unknown): never => {
    throw new ArchiveError('corrupt', `${other.store.place} cannot be read: ${describeError(error)}`);
  };
  const store: ArchiveStore = {
    ...archive.store,
    head: async (key, within) =>
      await (key.startsWith(folder)
        ? other.store.head(key, within).catch(asDamage)
        : archive.store.head(key, within)),
    async *read(key, options) {
      if (!key.startsWith(folder)) return yield* archive.store.read(key, options);
      try {
        yield* other.store.read(key, options);
      } catch (error) {
        asDamage(error);
      }
    },
    async *list(prefix, options) {
      const added = lent.filter(({ key }) => key.startsWith(prefix) && key > (options.after ?? ''));
      for await (const object of archive.store.list(prefix, options)) {
        if (object.key > folder) yield* added.splice(0);
        if (!object.key.startsWith(folder)) yield object;
      }
      yield* added;
    },
  };
  return { ...archive, store };
}
