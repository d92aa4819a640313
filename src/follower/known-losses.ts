import { readAnyBookmark } from '../backup/archiver/bookmark.ts';
import { warns } from '../backup/catalogue/losses.ts';
import { readCatalogue } from '../backup/catalogue/stored-catalogue.ts';
import type { Archive } from '../backup/log/archive.ts';
import { describeLostEnd, findLostEnd } from '../backup/reading/lost-end.ts';
import { readEpochEnds } from '../backup/restore/epoch-ends.ts';
import type { FollowerContext } from './follower-ports.ts';

/**
 * Rule F9 for a follower that waits for etcd. Only a writer checks its locations, but while etcd is away, a loss matters
 * most. This only reads.
 */
export async function findKnownLosses(
  { access, clock }: FollowerContext,
  archive: Archive,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { catalogue } = await readCatalogue(archive, signal);
  const recorded = catalogue.losses.filter((loss) => warns(loss, clock.wallMs()));

  const store = (await access.openSpool())?.bookmarks;
  const bookmark = store && (await readAnyBookmark(store, signal));
  const location = { archive, spool: null, ends: await readEpochEnds(archive, signal) };
  const lostEnd = await findLostEnd(
    { chosen: location, all: [location], clock },
    bookmark ? [bookmark] : [],
    signal,
  );

  return [...describeLostEnd(lostEnd), ...recorded.map(({ problem }) => problem)];
}
