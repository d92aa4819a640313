import { createStreamClient } from '../src/etcd/stream-client.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { archiveEtcd, createArchiveTarget } from '../test/archive/archiving.ts';
import { type ArchivePlace, openPlace } from './archive-place.ts';

/*
 * node lag-run.ts URL TARGET: archives the member to a new archive. Prints `<revision> <milliseconds since
 * 1970>` whenever more revisions are archived, and its peak memory on SIGTERM. TARGET is a LagTarget as JSON.
 */
export interface LagTarget {
  readonly place: ArchivePlace;
  /** The time span of a log segment, or 0 to write each revision immediately. */
  readonly segmentMs: number;
}

const [url = '', json = ''] = process.argv.slice(2);
const { place, segmentMs } = JSON.parse(json) as LagTarget;
const stop = new AbortController();
const clock = createSystemClock();
const client = createStreamClient({ url }, clock);
const { clusterId } = await client.status(stop.signal);
client.close();
const store = await openPlace(place, stop.signal);
const archiver = archiveEtcd(
  await createArchiveTarget(store, clusterId),
  url,
  { limits: { segmentMs } },
  stop.signal,
);
let reported = 0n;
const timer = setInterval(() => {
  const { archivedRevision, lastFull } = archiver.status();
  // Report nothing until the first full backup, which copies the data of earlier runs, has finished.
  if (archivedRevision === reported || lastFull === null) return;
  reported = archivedRevision;
  process.stdout.write(`${reported} ${performance.timeOrigin + performance.now()}\n`);
}, 1);
process.once('SIGTERM', () => {
  clearInterval(timer);
  stop.abort();
});
await archiver.ended;
process.stdout.write(`peak ${(process.resourceUsage().maxRSS * 1024) / 1e6}\n`);
