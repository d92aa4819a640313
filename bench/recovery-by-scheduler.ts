import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { createStreamClient } from '../src/etcd/stream-client.ts';
import { clientUrlOf } from '../src/protocol/launch.ts';
import type { RecoveryReport } from '../src/protocol/record/recovery.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { readRecord } from '../test/e2e/etcd-on-mesos.ts';
import { stateOf } from '../test/e2e/scheduler-process.ts';
import type { EtcdBinary } from '../test/real-etcd/binaries.ts';
import { freePorts } from '../test/wait.ts';
import { KEYS_PER_MIB, writeFull } from './backend-data.ts';
import { startMesos, VIEW_POLL_MS, view } from './by-scheduler.ts';
import type { Timing } from './harness.ts';
import { startScheduler, stop } from './scheduler-process.ts';
import { until, untilHealthy, untilWritten } from './timed-cluster.ts';

/** The number of events that are archived after the full backup, unless the store is to be empty. */
const EVENTS = 100_000;
const EVENTS_PER_TRANSACTION = 100;
/** The new epoch is in the record for longer than this before its members can serve. */
const RECORD_POLL_MS = 50;
const SAVE_MS_MAX = 300_000;

interface RecoveryRun {
  readonly binary: EtcdBinary;
  /** The Apache Mesos installation, or `null` for the local Mesos. */
  readonly home: string | null;
  readonly directory: string;
  /** Where to save a snapshot of the recovered cluster. */
  readonly saveAs: string;
  readonly sizeMib: number;
  readonly isAged: boolean;
}

/** Fills a cluster and kills the hosts of its leader and a follower. The time counts from marking them as gone. */
export async function recoverByScheduler({
  binary,
  home,
  directory,
  saveAs,
  sizeMib,
  isAged,
}: RecoveryRun): Promise<Timing> {
  const snapshot = join(directory, 'initial.db');
  if (sizeMib > 0) await writeFull(snapshot, sizeMib * KEYS_PER_MIB, isAged);
  const [port = 0] = await freePorts(1);
  const api = `http://127.0.0.1:${port}`;
  const mesos = await startMesos(home, join(directory, 'mesos'), 5);
  const scheduler = startScheduler(mesos.masterUrl, directory, port, [
    ...[
      '--artifact=checkout',
      '--hostname=127.0.0.1',
      `--etcd-binary=${binary.path}`,
      `--archive=${join(directory, 'archive')}`,
    ],
    ...(sizeMib > 0 ? [`--initial-snapshot=${snapshot}`] : []),
  ]);
  const record = () => readRecord(stateOf(directory));
  const urls = (): readonly string[] => record().seats.map(clientUrlOf);
  try {
    await untilArchived(api, 1n);
    if (sizeMib > 0) await untilArchived(api, await writeEvents(urls()));
    const agents = (await view(api)).members
      .toSorted((one, other) => Number(other.leader) - Number(one.leader))
      .slice(0, 2)
      .map(({ hostname }) => mesos.agents.findIndex((agent) => agent.hostname === hostname));
    await Promise.all(agents.map(mesos.killHost));

    const startMs = Date.now();
    await Promise.all(agents.map(mesos.markGone));
    await until(async () => record().epoch.number === 2 && urls().length === 3, RECORD_POLL_MS);
    await Promise.all(urls().map(untilHealthy));
    await untilWritten(urls()[0] ?? '');
    const timing = timingOf(record().recoveries.at(-1) as RecoveryReport, startMs, Date.now());
    await stop(scheduler);
    const client = createStreamClient({ url: urls()[0] ?? '' }, createSystemClock());
    await writeFile(saveAs, client.snapshot(AbortSignal.timeout(SAVE_MS_MAX))).finally(() => client.close());
    return timing;
  } finally {
    await stop(scheduler);
    await mesos.close();
  }
}

/** Takes the first and the last step from the benchmark's clock, so that the steps add up to the total. */
function timingOf({ times, decidedAtMs }: RecoveryReport, startMs: number, endMs: number): Timing {
  const middle = times.filter(({ step }) => step !== 'detect' && step !== 'start');
  const detectMs = middle.reduce((leftMs, { tookMs }) => leftMs - tookMs, decidedAtMs - startMs);
  const all = [
    { step: 'detect', tookMs: detectMs },
    ...middle,
    { step: 'start', tookMs: endMs - decidedAtMs },
  ];
  return { seconds: (endMs - startMs) / 1000, steps: all.map(({ step, tookMs }) => [step, tookMs / 1000]) };
}

async function untilArchived(api: string, revision: bigint): Promise<void> {
  await until(async () => {
    const { health, archive } = await view(api);
    if (health.healthyVoters < 3 || archive?.lastFull == null || archive.fullWanted !== null) return false;
    return BigInt(archive.archivedRevision) >= revision;
  }, VIEW_POLL_MS);
}

/** Returns the last revision. The values are small, so that the store keeps roughly its size. */
async function writeEvents(urls: readonly string[]): Promise<bigint> {
  const client = new Etcd3({ hosts: [...urls] });
  const success = Array.from({ length: EVENTS_PER_TRANSACTION }, (_, index) => ({
    request_put: { key: Buffer.from(`event/${index}`), value: Buffer.from('changed') },
  }));
  let revision = 0n;
  try {
    for (let written = 0; written < EVENTS; written += success.length) {
      revision = BigInt((await client.kv.txn({ success })).header.revision);
    }
    return revision;
  } finally {
    client.close();
  }
}
