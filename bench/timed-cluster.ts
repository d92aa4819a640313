import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { createEtcdClient } from '../src/etcd/client.ts';
import type { EtcdEndpoint } from '../src/etcd/port.ts';
import { createSystemClock } from '../src/runtime/machine/clock.ts';
import { createKvClient } from '../test/real-etcd/kv-client.ts';
import { type TimedStep, type Timing, timingOf } from './harness.ts';

/** The first deployment, or the loss of a follower's etcd, supervisor or agent. */
export type Scenario = 'deploy' | 'etcd' | 'supervisor' | 'agent';

/** A three-member cluster. For each scenario, a method does the preparation and returns the work to be timed. */
export interface TimedCluster extends Record<Scenario, () => Promise<() => Promise<void>>> {
  readonly directory: string;
  close(): Promise<void>;
}

/** Its `seconds` last until all voters serve. */
export interface RecoveryTiming extends Timing {
  readonly firstWriteSeconds: number;
}

/** When the first member acknowledged a write, and when all had. */
export interface Serving {
  readonly firstMs: number;
  readonly allMs: number;
}

const POLL_MS = 10;
/** Allows for loading a large database on a slow machine. */
const LIMIT_MS = 300_000;
const clock = createSystemClock();

/** Keeps the writes of a set-up out of the next measurement. */
export async function flushDisk(): Promise<void> {
  await promisify(execFile)('sync', ['--file-system', tmpdir()]);
}

/** Waits for the port to open. A gRPC client that connected earlier would add its reconnect backoff to the timing. */
export async function untilListening(url: string): Promise<void> {
  const { hostname, port } = new URL(url);
  await until(async (signal) => {
    const socket = connect(Number(port), hostname);
    await once(socket, 'connect', { signal }).finally(() => socket.destroy());
    return true;
  });
}

/** Waits until the member completes a linearizable read. */
export async function untilHealthy(at: string | EtcdEndpoint): Promise<void> {
  const endpoint = typeof at === 'string' ? { url: at } : at;
  await untilListening(endpoint.url);
  const client = createEtcdClient(endpoint, clock);
  try {
    await until(async (signal) => {
      await client.confirmQuorum(signal);
      return true;
    });
  } finally {
    client.close();
  }
}

/** Waits until the member acknowledges a write. */
async function untilWritten(endpoint: EtcdEndpoint): Promise<void> {
  const client = createKvClient(endpoint, clock);
  await until(async (signal) => {
    await client.put('bench/written', '', signal);
    return true;
  }).finally(client.close);
}

export async function untilServing(endpoints: readonly EtcdEndpoint[]): Promise<Serving> {
  const timesMs = await Promise.all(
    endpoints.map(async (endpoint) => {
      await untilHealthy(endpoint);
      await untilWritten(endpoint);
      return Date.now();
    }),
  );
  return { firstMs: Math.min(...timesMs), allMs: Math.max(...timesMs) };
}

/** @param afterFirstWriteMs how long the steps went on after the first write */
export function recoveryTimingOf(steps: readonly TimedStep[], afterFirstWriteMs: number): RecoveryTiming {
  const timing = timingOf(steps);
  return { ...timing, firstWriteSeconds: timing.seconds - afterFirstWriteMs / 1000 };
}

/**
 * Calls `check` until it returns true. An error counts as false. Polling slows down during a long wait, because it
 * takes CPU time from the processes that are being timed.
 */
export async function until(
  check: (signal: AbortSignal) => Promise<boolean>,
  pollMs = POLL_MS,
): Promise<void> {
  const startMs = clock.monotonicMs();
  const endMs = startMs + LIMIT_MS;
  let last: unknown = null;
  while (clock.monotonicMs() < endMs) {
    try {
      if (await check(AbortSignal.timeout(2_000))) return;
    } catch (error) {
      last = error;
    }
    await clock.sleep(Math.max(pollMs, (clock.monotonicMs() - startMs) / 50));
  }
  throw new Error(`timed out after ${LIMIT_MS} ms`, { cause: last });
}
