import { createInterface } from 'node:readline';
import { expect, type TestContext } from 'vitest';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { resultOf } from '../recovery/clients.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';

const NAMESPACE = 'ledger';
const PATH = `/api/v1/namespaces/${NAMESPACE}/configmaps`;
const PAUSE_MS = 30;

interface ConfigMap {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
  readonly data?: { readonly step: string };
}
interface ConfigMapList {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly ConfigMap[];
}

/** An acknowledged create (step 0) or update (step 1). */
interface Ack {
  readonly name: string;
  readonly step: number;
  readonly version: bigint;
  readonly atMs: number;
}

/** Writers that create and update ConfigMaps, and a watcher that follows them as an informer does. */
export interface ConfigMaps {
  readonly acks: readonly Ack[];
  /** The errors of the writes that were not acknowledged. */
  readonly failures: readonly unknown[];
  awaitWrites(count?: number): Promise<void>;
  /** The longest time without an acknowledged write since the wall-clock time `sinceMs`. */
  longestPauseMs(sinceMs: number): number;
  /** Checks the stored objects and the watcher. Returns the writes that were lost since the last check. */
  check(): Promise<{ readonly lost: readonly Ack[]; readonly relists: number }>;
}

export async function startConfigMaps(
  context: TestContext,
  api: () => KubeClient,
  writers = 3,
): Promise<ConfigMaps> {
  await api().json('POST', '/api/v1/namespaces', { metadata: { name: NAMESPACE } });
  const acks: Ack[] = [];
  const failures: unknown[] = [];
  const watcher: Watcher = { version: 0n, cache: new Map(), events: new Set(), skipped: [], problems: [] };
  const stop = runUntilStopped(async (signal) => {
    await Promise.all([
      watch(api, watcher, signal),
      ...Array.from({ length: writers }, (_, at) => write(api, at, { acks, failures }, signal)),
    ]);
  });
  context.onTestFinished(stop);
  const forgiven = new Set<Ack>();
  let relistsSeen = 1;
  const awaitWrites = async (count = 50): Promise<void> => {
    const wanted = acks.length + count;
    await until(`${count} more writes`, PHASE_MS_MAX, () => acks.length >= wanted);
  };
  return {
    acks,
    failures,
    awaitWrites,
    longestPauseMs: (sinceMs) => {
      const times = [sinceMs, ...acks.map(({ atMs }) => atMs).filter((atMs) => atMs > sinceMs)];
      return Math.max(...times.map((atMs, at) => atMs - (times[at - 1] ?? atMs)));
    },
    check: async () => {
      await awaitWrites();
      const known = acks.filter((ack) => !forgiven.has(ack));
      const list = await until('a list', PHASE_MS_MAX, () => api().json<ConfigMapList>('GET', PATH));
      const stored = new Map(list.items.map((item) => [item.metadata.name, item]));
      const lost = known.filter((ack) => !isIn(stored, ack));
      for (const ack of lost) forgiven.add(ack);
      const kept = known.filter((ack) => !forgiven.has(ack));
      await until('the watcher to catch up', PHASE_MS_MAX, () =>
        kept.every((ack) => isIn(watcher.cache, ack)),
      );
      const wasListed = ({ version }: Ack) =>
        watcher.skipped.some(([from, to]) => version > from && version <= to);
      expect(
        kept.filter((ack) => !watcher.events.has(ack.version) && !wasListed(ack)),
        'missed events',
      ).toEqual([]);
      expect(
        lost.filter((ack) => isIn(watcher.cache, ack)),
        'lost writes in the cache',
      ).toEqual([]);
      expect(watcher.problems).toEqual([]);
      const relists = watcher.skipped.length - relistsSeen;
      relistsSeen += relists;
      return { lost, relists };
    },
  };
}

/** Whether the object has the acknowledged resourceVersion, or has been updated since. */
function isIn(objects: ReadonlyMap<string, ConfigMap>, { name, step, version }: Ack): boolean {
  const found = objects.get(name);
  if (found === undefined) return false;
  return Number(found.data?.step) > step || BigInt(found.metadata.resourceVersion) === version;
}

async function write(
  api: () => KubeClient,
  writer: number,
  { acks, failures }: { readonly acks: Ack[]; readonly failures: unknown[] },
  signal: AbortSignal,
): Promise<void> {
  for (let count = 0; !signal.aborted; count += 1) {
    const name = `map-${writer}-${count}`;
    const send = async (method: string, path: string, step: number, metadata: object): Promise<ConfigMap> => {
      const saved = await api().json<ConfigMap>(method, path, { metadata, data: { step: String(step) } });
      acks.push({ name, step, version: BigInt(saved.metadata.resourceVersion), atMs: clock.wallMs() });
      return saved;
    };
    try {
      const { metadata } = await send('POST', PATH, 0, { name });
      if (count % 2 === 0) await send('PUT', `${PATH}/${name}`, 1, metadata);
    } catch (error) {
      // The write may or may not have happened, so its object is not written again.
      failures.push(error);
    }
    await clock.sleep(PAUSE_MS, signal);
  }
}

interface Watcher {
  version: bigint;
  cache: Map<string, ConfigMap>;
  /** The resourceVersions of all events. */
  readonly events: Set<bigint>;
  /** The ranges of resourceVersions that a list has skipped. */
  readonly skipped: (readonly [after: bigint, upTo: bigint])[];
  readonly problems: string[];
}

/** Lists again only if kube-apiserver says that the resourceVersion has expired. */
async function watch(api: () => KubeClient, watcher: Watcher, signal: AbortSignal): Promise<void> {
  const advance = (version: bigint): void => {
    if (version < watcher.version) watcher.problems.push(`${version} came after ${watcher.version}`);
    watcher.version = version;
  };
  let mustList = true;
  while (!signal.aborted) {
    try {
      if (mustList) {
        const { metadata, items } = await api().json<ConfigMapList>('GET', PATH);
        watcher.cache = new Map(items.map((item) => [item.metadata.name, item]));
        watcher.skipped.push([watcher.version, BigInt(metadata.resourceVersion)]);
        advance(BigInt(metadata.resourceVersion));
        mustList = false;
      }
      const input = await api().stream(`${PATH}?watch=true&resourceVersion=${watcher.version}`, signal);
      for await (const line of createInterface({ input })) {
        const { type, object } = JSON.parse(line) as {
          type?: string;
          object?: ConfigMap & { code?: number };
        };
        if (type === 'ERROR' || object === undefined) mustList ||= object?.code === 410;
        else {
          watcher.cache.set(object.metadata.name, object);
          watcher.events.add(BigInt(object.metadata.resourceVersion));
          advance(BigInt(object.metadata.resourceVersion));
        }
      }
    } catch {
      // Resume at the same resourceVersion.
    }
    await clock.sleep(200, signal);
  }
}

/** Whether a recovery’s report admits that this write may be lost. */
export function isReported(
  { version, atMs }: Pick<Ack, 'version' | 'atMs'>,
  report: RecoveryReport | undefined,
): boolean {
  if (report === undefined) return false;
  const { loss, file, servedUntilMs } = resultOf(report);
  const isInBound =
    loss.kind === 'possible' && atMs >= servedUntilMs - (loss.boundMs ?? Number.POSITIVE_INFINITY);
  return (isInBound || loss.kind === 'requested') && version > BigInt(file.revision);
}
