import { Etcd3 } from 'etcd3';
import { clientUrlOf } from '../src/protocol/launch.ts';
import type { Seat } from '../src/protocol/record/seat.ts';
import { hostsOf } from '../test/recovery/hosts.ts';
import { type Build, inTurn } from './builds.ts';
import { setups } from './deploy-repair.ts';
import { Figures, type Side } from './figures.ts';
import { type Benchmark, type Comparison, describeSteps, type Note } from './harness.ts';
import { withLinks } from './hosts.ts';
import { type OurCluster, sizingFor, withOurClusters } from './our-cluster.ts';
import { recoverByHand, type Way } from './recovery-by-hand.ts';
import { loseMajorityDuringWrite, recoverByScheduler } from './recovery-by-scheduler.ts';
import { cachedStore } from './stores.ts';
import { flushDisk, type RecoveryTiming } from './timed-cluster.ts';

/* Times the way from a majority that is lost with its disks to three healthy voters that accept a write. */

/** The number of events that are archived after the full backup, unless the store is to be empty. */
const EVENTS = 100_000;
const EVENTS_PER_TRANSACTION = 100;
const WRITERS = 10;
const WAYS: readonly Way[] = ['etcdutl', '--force-new-cluster'];

export interface RecoveryOptions {
  readonly sizesMib: readonly number[];
  /** The limits of each host's link in Mbit/s. 0 stands for one machine. */
  readonly links: readonly number[];
  /** Whether the store is compacted and its pages are scattered, as after weeks of use. */
  readonly isAged: boolean;
  /** Leaves out the baseline `--force-new-cluster`. */
  readonly skipsLearners: boolean;
}

/** The recoveries of one store on one Mesos. */
interface Series extends RecoveryOptions {
  readonly name: string;
  readonly sizeMib: number;
  readonly snapshot: string;
  readonly figures: Figures;
  readonly note: Note;
}

export function recoveryOf(builds: readonly Build[], options: RecoveryOptions): Benchmark {
  return async (repeats, note) => {
    const { sizesMib, isAged } = options;
    const figures = new Figures(note);
    const chosen = setups(note);

    for (const sizeMib of sizesMib) {
      const snapshot = await cachedStore({ sizeMib, isAged }, note);
      for (const { name: mesos, home } of chosen) {
        const name = `${mesos}: recovery of ${sizeMib === 0 ? 'an empty store' : `${sizeMib} MiB`}${isAged ? ', aged' : ''}`;
        await measure({ ...options, name, sizeMib, snapshot, figures, note }, builds, home, repeats);
      }
    }
    return figures.results();
  };
}

async function measure(
  series: Series,
  builds: readonly Build[],
  mesosHome: string | null,
  repeats: number,
): Promise<void> {
  const { name, sizeMib, snapshot, links, note } = series;
  const options = sizeMib > 0 ? [`--initial-snapshot=${snapshot}`] : [];
  const shape = { ...sizingFor(sizeMib), members: 3, spareAgents: 2, options, mesosHome };
  const lostSeats = new Map<OurCluster, readonly Seat[]>();

  const prepare = async (cluster: OurCluster): Promise<void> => {
    await hostsOf(cluster.trial).reinstall(...(lostSeats.get(cluster) ?? []));
    await cluster.certificate();
    await cluster.awaitArchived();
    if (sizeMib > 0) await writeEvents(cluster);
    await cluster.awaitArchived();
  };

  await withOurClusters(builds, shape, note, async (clusters) => {
    for (let repeat = 0; repeat < repeats; repeat += 1) {
      if (repeat > 0) await measureBaselines(series);

      for (const megabits of links) {
        note(`${nameOf(name, megabits)}, repeat ${repeat + 1} of ${repeats}`);
        await Promise.all(clusters.map((cluster) => cluster.awake(() => prepare(cluster))));
        for (const cluster of inTurn(clusters, repeat))
          lostSeats.set(cluster, await cluster.awake(() => measureOurs(series, cluster, megabits)));
      }
    }
  });

  // With a large store, a frozen cluster would take the page cache from the baselines of a single repeat.
  await measureBaselines(series);
}

/** Returns the seats that it has lost. */
async function measureOurs(series: Series, cluster: OurCluster, megabits: number): Promise<readonly Seat[]> {
  const { name, skipsLearners, note } = series;
  await cluster.awaitArchived();
  await flushDisk();

  return await cluster.program.profile(nameOf(name, megabits), () =>
    withLinks(megabits, async () => {
      const loss = await loseMajorityDuringWrite(cluster);
      const timing = await recoverByScheduler(cluster, loss);
      if (!timing.hasWriteInFlight) note('warning: the write in flight had not reached the survivor');

      note(describeSteps(cluster.build.name, timing));
      for (const way of skipsLearners ? WAYS.slice(0, 1) : WAYS)
        addRows(series, { megabits, way }, cluster.build.name, timing);
      return loss.lost;
    }),
  );
}

async function measureBaselines(series: Series): Promise<void> {
  const { sizeMib, snapshot, links, skipsLearners, note } = series;
  for (const megabits of links)
    await recoverByHand({ snapshot, sizing: sizingFor(sizeMib), megabits, skipsLearners }, (way, timing) => {
      note(describeSteps(way, timing));
      addRows(series, { megabits, way }, 'baseline', timing);
    });
}

function addRows(
  { name, figures }: Series,
  { megabits, way }: { readonly megabits: number; readonly way: Way },
  side: Side,
  timing: RecoveryTiming,
): void {
  const rowOf = (what: string): Comparison => ({
    name: `${nameOf(name, megabits)}, ${what}, compared with ${way}`,
    unit: 's',
  });
  const aim = way === 'etcdutl' ? { aim: megabits === 0 ? 1.1 : 0.5 } : {};

  figures.add(rowOf('first write'), side, timing.firstWriteSeconds);
  figures.add({ ...rowOf('three voters'), ...aim }, side, timing.seconds);
}

const nameOf = (name: string, megabits: number): string =>
  megabits === 0 ? name : `${name} at ${megabits} Mbps`;

/** The values are small, so that the store keeps roughly its size. */
async function writeEvents(cluster: OurCluster): Promise<void> {
  const { ca, cert, key } = (await cluster.certificate()).identity;
  const [leader] = await cluster.awaitHealthy();
  const client = new Etcd3({
    hosts: clientUrlOf(leader),
    credentials: {
      rootCertificate: Buffer.from(ca),
      certChain: Buffer.from(cert),
      privateKey: Buffer.from(key),
    },
  });
  const success = Array.from({ length: EVENTS_PER_TRANSACTION }, (_, index) => ({
    request_put: { key: Buffer.from(`event/${index}`), value: Buffer.from('changed') },
  }));
  try {
    for (let written = 0; written < EVENTS; written += WRITERS * success.length)
      await Promise.all(Array.from({ length: WRITERS }, () => client.kv.txn({ success })));
  } finally {
    client.close();
  }
}
