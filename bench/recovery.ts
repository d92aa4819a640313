import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { clientUrlOf } from '../src/protocol/launch.ts';
import type { Seat } from '../src/protocol/record/seat.ts';
import { hostsOf } from '../test/recovery/hosts.ts';
import { KEYS_PER_MIB, writeFull } from './backend-data.ts';
import { etcdctlProgram } from './bench-etcd.ts';
import { type Build, inTurn } from './builds.ts';
import { setups } from './deploy-repair.ts';
import { Figures } from './figures.ts';
import { type Benchmark, type Comparison, describeSteps } from './harness.ts';
import { scratchDirectory } from './leftovers.ts';
import { FOR_2_GIB, type OurCluster, withOurClusters } from './our-cluster.ts';
import { recoverByHand } from './recovery-by-hand.ts';
import { loseMajorityDuringWrite, recoverByScheduler } from './recovery-by-scheduler.ts';
import { flushDisk } from './timed-cluster.ts';

/* Times the way from a majority that is lost with its disks to three healthy voters that accept a write. */

/** The number of events that are archived after the full backup, unless the store is to be empty. */
const EVENTS = 100_000;
const EVENTS_PER_TRANSACTION = 100;
const WRITERS = 10;
const SAVE_MS_MAX = 300_000;

/** @param isAged whether the store is compacted and its pages are scattered, as after weeks of use */
export function recoveryOf(
  builds: readonly Build[],
  sizesMib: readonly number[],
  isAged: boolean,
): Benchmark {
  return async (repeats, note) => {
    const figures = new Figures(note);
    const directory = scratchDirectory(tmpdir());
    const saved = join(directory, 'saved.db');

    const measure = async (
      clusters: readonly OurCluster[],
      name: string,
      hasEvents: boolean,
    ): Promise<void> => {
      const plainRow: Comparison = { name: `${name}, compared with plain tools`, unit: 's', aim: 1.4 };
      const etcdutlRow: Comparison = { name: `${name}, compared with etcdutl`, unit: 's', aim: 2 };
      const lostSeats = new Map<OurCluster, readonly Seat[]>();
      const prepare = async (cluster: OurCluster): Promise<void> => {
        await hostsOf(cluster.trial).reinstall(...(lostSeats.get(cluster) ?? []));
        await cluster.awaitArchived();
        if (hasEvents) await writeEvents(cluster);
        if (cluster === clusters[0]) await saveSnapshot(cluster, saved);
        await cluster.certificate();
        await cluster.awaitArchived();
      };
      const recover = async (cluster: OurCluster): Promise<void> => {
        await cluster.awaitArchived();
        await flushDisk();
        await cluster.program.profile(name, async () => {
          const loss = await loseMajorityDuringWrite(cluster);
          const timing = await recoverByScheduler(cluster, loss);
          if (!timing.hasWriteInFlight) note('warning: the write in flight had not reached the survivor');
          lostSeats.set(cluster, loss.lost);
          note(describeSteps(cluster.build.name, timing));
          for (const row of [plainRow, etcdutlRow]) figures.add(row, cluster.build.name, timing.seconds);
        });
      };
      for (let repeat = 0; repeat < repeats; repeat += 1) {
        note(`${name}, repeat ${repeat + 1} of ${repeats}`);
        await Promise.all(clusters.map((cluster) => cluster.awake(() => prepare(cluster))));
        for (const cluster of inTurn(clusters, repeat)) await cluster.awake(() => recover(cluster));
        const { plainTools, etcdutl } = await recoverByHand(saved);
        note(describeSteps('plain tools', plainTools));
        figures.add(plainRow, 'baseline', plainTools.seconds);
        figures.add(etcdutlRow, 'baseline', etcdutl.seconds);
      }
    };

    const chosen = setups(note);
    for (const sizeMib of sizesMib) {
      const initial = join(directory, `${sizeMib}.db`);
      if (sizeMib > 0) await writeFull(initial, sizeMib * KEYS_PER_MIB, isAged);
      const options = sizeMib > 0 ? [`--initial-snapshot=${initial}`] : [];
      for (const { name: mesos, home: mesosHome } of chosen) {
        const name = `${mesos}: recovery of ${sizeMib === 0 ? 'an empty store' : `${sizeMib} MiB`}${isAged ? ', aged' : ''}`;
        const shape = { ...FOR_2_GIB, members: 3, spareAgents: 2, options, mesosHome };
        await withOurClusters(builds, shape, note, (clusters) => measure(clusters, name, sizeMib > 0));
      }
    }
    return figures.results();
  };
}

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

async function saveSnapshot(cluster: OurCluster, file: string): Promise<void> {
  const [leader] = await cluster.awaitHealthy();
  const { flags } = await cluster.certificate();
  const args = [`--endpoints=${clientUrlOf(leader)}`, ...flags, 'snapshot', 'save', file];
  await promisify(execFile)(etcdctlProgram(), args, { timeout: SAVE_MS_MAX });
}
