import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { readAll } from '../../src/drills/ledger.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { EtcdStatus, KvClient } from '../../src/etcd/port.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { REVISION_BUMP } from '../../src/protocol/recovery/jobs.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { endpointAt } from '../member-access.ts';
import { PHASE_MS_MAX, type Trial } from '../production/trial.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { startWatcher } from './watcher.ts';

/** The name of every recovery trial. All keys begin with it. */
export const TRIAL_NAME = 'recovery';
const RESPONSE_MS_MAX = 30_000;
/** Often enough for writes to be on their way to the archive when the hosts fail. */
const WRITE_EVERY_MS = 20;

interface Ack {
  readonly key: string;
  readonly revision: bigint;
  readonly atMs: number;
}

/** A writer and a watcher that keep running through every disaster. */
export interface Clients {
  /** Waits for `count` more writes, and returns the revision of the last one. */
  awaitWrites(count: number): Promise<bigint>;
  /**
   * Checks that all members lack the same acknowledged writes, and that no client was misled about revisions.
   * Returns the writes that were lost since the last check.
   */
  lostWrites(): Promise<readonly Ack[]>;
  /** Checks that no write up to revision `held` was lost, and that the report admits any other loss. */
  expectReportedLoss(report: RecoveryReport, held: bigint): Promise<readonly Ack[]>;
  stop(): Promise<void>;
}

export async function startClients(trial: Trial): Promise<Clients> {
  const acks: Ack[] = [];
  const alreadyLost = new Set<string>();
  const writer = await trial.startWriter(
    (key, revision) => acks.push({ key, revision: BigInt(revision), atMs: clock.wallMs() }),
    WRITE_EVERY_MS,
  );
  let urls: readonly string[] = [];
  const watcher = startWatcher(() => {
    // The scheduler's disk may be lost for a while.
    if (existsSync(join(stateOf(trial.directory), 'record'))) urls = trial.record().seats.map(clientUrlOf);
    return urls;
  });

  const awaitWrites = async (count: number): Promise<bigint> => {
    const last = acks.length + count - 1;
    return await until(`${count} more writes`, PHASE_MS_MAX, () => acks[last]?.revision);
  };
  const lostWrites = async (): Promise<readonly Ack[]> => {
    const revision = await awaitWrites(1);
    await until('the watcher to catch up', PHASE_MS_MAX, () => watcher.seen.revision >= revision);
    expect(watcher.seen.problems).toEqual([]);
    expect(acks.filter((ack, at) => ack.revision <= (acks[at - 1]?.revision ?? 0n))).toEqual([]);
    const cached = [...watcher.seen.cache].filter((key) => key.startsWith(`${TRIAL_NAME}/`));
    const [missing = [], ...others] = await Promise.all(
      trial.record().seats.map((seat) => withClient(seat, writer.ledger.missingFrom)),
    );
    for (const other of others) expect(other).toEqual(missing);
    const stored = await keysOf(trial.record().seats[0] as Seat);
    expect(
      cached.filter((key) => !stored.has(key)),
      'stale keys in the watcher’s cache',
    ).toEqual([]);
    const lost = new Set(missing.filter((key) => !alreadyLost.has(key)));
    for (const key of lost) alreadyLost.add(key);
    return acks.filter(({ key }) => lost.has(key));
  };
  return {
    awaitWrites,
    lostWrites,
    expectReportedLoss: async (report, held) => {
      const lost = await lostWrites();
      const { loss, file, servedUntilMs, knownRevision } = resultOf(report);
      const times = report.times.map(({ step, tookMs }) => `${step} ${Math.round(tookMs)} ms`).join(', ');
      console.log(
        `${lost.length} of ${acks.length} writes lost; reported: ${JSON.stringify(loss)}; ${times}`,
      );
      expect(BigInt(file.revision)).toBeGreaterThanOrEqual(held);
      expect(lost.filter(({ revision }) => revision <= BigInt(file.revision))).toEqual([]);
      if (loss.kind === 'complete') expect(lost).toEqual([]);
      else expect(BigInt(file.headRevision)).toBeGreaterThanOrEqual(BigInt(knownRevision) + REVISION_BUMP);
      const boundMs = loss.kind === 'possible' ? loss.boundMs : null;
      if (boundMs !== null) {
        expect(
          lost.filter(({ atMs }) => atMs < servedUntilMs - boundMs),
          'lost writes outside the reported bound',
        ).toEqual([]);
      }
      return lost;
    },
    stop: async () => {
      await Promise.all([writer.stop(), watcher.stop()]);
    },
  };
}

export function resultOf({ result, reason }: RecoveryReport): NonNullable<RecoveryReport['result']> {
  if (result === null) throw new Error(`the recovery was cancelled: ${reason}`);
  return result;
}

export async function withClient<T>(
  seat: Seat,
  work: (client: KvClient, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const client = createKvClient(endpointAt(clientUrlOf(seat)), clock);
  return await work(client, AbortSignal.timeout(RESPONSE_MS_MAX)).finally(client.close);
}

export async function keysOf(seat: Seat): Promise<ReadonlyMap<string, string>> {
  return await withClient(seat, (client, signal) => readAll(client, `${TRIAL_NAME}/`, signal));
}

/** Works without a quorum. */
export async function statusOf(seat: Seat): Promise<EtcdStatus> {
  const client = createEtcdClient(endpointAt(clientUrlOf(seat)), clock);
  return await client.status(AbortSignal.timeout(RESPONSE_MS_MAX)).finally(client.close);
}
