import { expect, test } from 'vitest';
import type { Clock } from '../../../src/base/ports.ts';
import {
  findRunningControllers,
  type KeyReader,
} from '../../../src/framework/recovery/running-controllers.ts';
import { encrypted, object } from '../../undo/kube-values.ts';
import { type Changes, MemoryCluster } from '../../undo/memory-cluster.ts';

const LIMIT_MS = 25_000;
const leaseIn = (etcdPrefix: string): string => `${etcdPrefix}/leases/kube-system/kube-controller-manager`;
const leaseFor = (seconds: number): string =>
  object('lease', [], { spec: { leaseDurationSeconds: seconds } });
const USUAL = leaseIn('/registry');

interface Case {
  readonly keys: Changes;
  /** Since the keys were written. */
  readonly ageMs?: number;
  /** When the keys are written again, from the start of the watch. */
  readonly renewalMs?: number;
  readonly readKey?: KeyReader['readKey'];
  readonly isArchiveAway?: true;
}

/** Time passes only while the watch pauses. */
async function watch({ keys, ageMs = 0, renewalMs = Infinity, readKey, isArchiveAway }: Case) {
  const cluster = await MemoryCluster.with(keys);
  const deadlines = new Map<() => void, number>();
  let tookMs = 0;

  const sleep: Clock['sleep'] = async (durationMs) => {
    if (durationMs >= 1_000)
      return await new Promise((resolve) => deadlines.set(resolve, tookMs + durationMs));

    await new Promise(setImmediate);
    tookMs += durationMs;
    if (tookMs >= renewalMs) cluster.change(keys);
    for (const [expire, atMs] of deadlines) if (atMs <= tookMs) expire();
  };
  const archiving = {
    open: async () => (isArchiveAway ? Promise.reject(new Error('it is away')) : cluster.history.archive),
    readKey: readKey ?? (async (key: Uint8Array) => cluster.entries.get(Buffer.from(key).toString()) ?? null),
  };

  const clock = { wallMs: () => ageMs + tookMs, monotonicMs: () => tookMs, sleep };
  const found = await findRunningControllers({ archiving, clock }, LIMIT_MS, new AbortController().signal);
  return { ...found, tookMs };
}

test.for<[string, string, Case]>([
  ['under the usual prefix', USUAL, { keys: { [USUAL]: leaseFor(15) }, renewalMs: 2_000 }],
  ['under another prefix', leaseIn('/a/b'), { keys: { [leaseIn('/a/b')]: leaseFor(15) }, renewalMs: 2_000 }],
  ['with an encrypted lease', USUAL, { keys: { [USUAL]: encrypted('lease') }, renewalMs: 2_000 }],
  ['as a standby that takes over', USUAL, { keys: { [USUAL]: leaseFor(15) }, renewalMs: 18_000 }],
  ['with a long lease', USUAL, { keys: { [USUAL]: leaseFor(137) }, ageMs: 24_000, renewalMs: 2_000 }],
  [
    'beside our package',
    leaseIn('/own'),
    { keys: { [USUAL]: '', '/registry/etcd-mesos-claim': '{}', [leaseIn('/own')]: '' }, renewalMs: 2_000 },
  ],
])('a controller manager is found %s', async ([, lease, given]) => {
  expect(await watch(given)).toMatchObject({ leases: [lease], notObserved: null });
});

test.for<[string, number, Case]>([
  ['other data', 0, { keys: { '/service/leader': 'a' }, renewalMs: 0 }],
  ['our package', 0, { keys: { [USUAL]: leaseFor(15), '/registry/etcd-mesos-claim': '{}' }, renewalMs: 0 }],
  ['a lease of yesterday', 5_000, { keys: { [USUAL]: leaseFor(15) }, ageMs: 86_400_000 }],
  ['a controller manager that has just stopped', 21_000, { keys: { [USUAL]: leaseFor(15) } }],
])('%s counts as none, within %d ms', async ([, tookMsMax, given]) => {
  const { tookMs, ...found } = await watch(given);

  expect(found).toEqual({ leases: [], notObserved: null });
  expect(tookMs).toBeLessThanOrEqual(tookMsMax);
});

test.for<[string, Case]>([
  ['no quorum', { keys: { [USUAL]: '' }, readKey: () => Promise.reject(new Error('no quorum')) }],
  ['it is away', { keys: { [leaseIn('/a')]: '' }, isArchiveAway: true }],
  ['timed out', { keys: { [USUAL]: leaseFor(137) } }],
])('what was not observed is not called stopped: %s', async ([why, given]) => {
  expect(await watch(given)).toMatchObject({ leases: [], notObserved: expect.stringContaining(why) });
});

test('the usual prefix needs no archive', async () => {
  const { leases } = await watch({ keys: { [USUAL]: '' }, renewalMs: 2_000, isArchiveAway: true });
  expect(leases).toEqual([USUAL]);
});
