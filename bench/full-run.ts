import { beginEpoch, createArchive } from '../src/backup/log/archive.ts';
import { takeFull } from '../src/backup/log/full.ts';
import { createStreamClient } from '../src/etcd/stream-client.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { type ArchivePlace, openPlace } from './archive-place.ts';

/*
 * `node full-run.ts URL PLACE` takes a full backup of the member into a new archive and prints the measurements. PLACE
 * is an ArchivePlace as JSON. The backup runs in its own process so that its memory can be measured in isolation.
 */
export interface FullRun {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly peakMb: number;
  readonly sizeBytes: number;
}

const [url = '', place = ''] = process.argv.slice(2);
const never = new AbortController().signal;
const clock = createSystemClock();
const client = createStreamClient({ url }, clock);
const { clusterId } = await client.status(never);
const store = await openPlace(JSON.parse(place) as ArchivePlace, never);
const archive = await createArchive(store, { archiveId: 'bench', owner: 'bench', atMs: 0 }, never);
const epoch = await beginEpoch(archive, { epoch: 1, clusterId, parent: null, atMs: 0 }, never);
const startedMs = performance.now();
const before = process.cpuUsage();
const full = await takeFull({ archive, epoch, generation: 1, client, clock, reason: 'bench' }, never);
const { user, system } = process.cpuUsage(before);
const run: FullRun = {
  seconds: (performance.now() - startedMs) / 1000,
  cpuSeconds: (user + system) / 1e6,
  peakMb: (process.resourceUsage().maxRSS * 1024) / 1e6,
  sizeBytes: full.document.sizeBytes,
};
process.stdout.write(JSON.stringify(run));
client.close();
