import { backoffMs } from '../../base/backoff.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { isHolding } from '../members/routing.ts';
import { readJson } from '../read-json.ts';
import { type Discovery, endpointsSchema, offerView, viewIn } from './sources.ts';

const POLL_MS = 500;
/** A cut-over goes on when this proxy reports that it holds all requests. */
const POLL_IN_HOLD_MS = 100;
/** While the ZooKeeper node is watched, the API is polled only in case the node has moved or is out of date. */
const POLL_BESIDE_NODE_MS = 10_000;
const REQUEST_MS_MAX = 2_000;
const LOOKUP_MS_MAX = 10_000;
/** The range of delays between two lookups of the framework's label. */
const LOOKUP_FIRST_MS = 1_000;
const LOOKUP_EVERY_MS_MAX = 5_000;

/**
 * Polls the scheduler's API until `signal` aborts. If no known address responds, asks the master for the API's current
 * address.
 */
export async function pollScheduler(discovery: Discovery, signal: AbortSignal): Promise<void> {
  const { clock, board, table, schedulers, master } = discovery;
  if (schedulers.length === 0 && master === null) return board.noteUnused('scheduler');
  let working: string | null = null;
  const named = new Set<string>();
  let lookup: { count: number; dueAtMs: number; url: string | null; problems: string[] } = NO_LOOKUP;

  /** Tries the addresses in turn. Returns `null` on success, and otherwise the problems. */
  const tryEach = async (urls: readonly (string | null | undefined)[]): Promise<string[] | null> => {
    const problems: string[] = [];
    for (const url of new Set(urls)) {
      if (url == null) continue;
      try {
        await readView(discovery, url, named, signal);
        working = url;
        lookup = NO_LOOKUP;
        return null;
      } catch (error) {
        const problem = describeError(error);
        problems.push(problem.includes(url) ? problem : `${url}: ${problem}`);
      }
    }
    return problems;
  };

  const poll = async (): Promise<readonly string[] | null> => {
    const problems = await tryEach([working, ...schedulers, table.known.view?.scheduler, lookup.url]);
    if (problems === null || master === null) return problems;
    working = null;
    if (clock.monotonicMs() < lookup.dueAtMs) return [...problems, ...lookup.problems];
    const found = await withDeadline(clock, LOOKUP_MS_MAX, signal, master.findScheduler).then(
      (url) => ({ url, problems: [] }),
      (error: unknown) => ({
        url: lookup.url,
        problems: [`cannot look up its address: ${describeError(error)}`],
      }),
    );
    const count = lookup.count + 1;
    const dueAtMs = clock.monotonicMs() + backoffMs(count, LOOKUP_FIRST_MS, LOOKUP_EVERY_MS_MAX);
    lookup = { ...found, count, dueAtMs };
    return found.problems.length > 0 ? [...problems, ...found.problems] : await tryEach([found.url]);
  };

  let polledAtMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    if (
      !board.isOk('zookeeper') ||
      table.known.view?.old ||
      clock.monotonicMs() - polledAtMs >= POLL_BESIDE_NODE_MS
    ) {
      const problems = await poll();
      polledAtMs = clock.monotonicMs();
      if (problems !== null && !signal.aborted) board.noteFailure('scheduler', problems.join('; '));
    }
    await clock.sleep(isHolding(table.routing()) ? POLL_IN_HOLD_MS : POLL_MS, signal);
  }
}

const NO_LOOKUP = { count: 0, dueAtMs: Number.NEGATIVE_INFINITY, url: null, problems: [] };

/** @param named the addresses whose last answer had the name of the proxy's framework */
async function readView(
  discovery: Discovery,
  base: string,
  named: Set<string>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, transport, table, board } = discovery;
  // Any other address may belong to another framework's scheduler by now.
  const headers = named.delete(base) ? discovery.report() : {};
  const endpoints = await withDeadline(clock, REQUEST_MS_MAX, signal, (within) =>
    readJson(
      transport,
      { method: 'GET', url: `${base}/v1/endpoints/client`, headers, signal: within },
      endpointsSchema,
    ),
  );
  const view = viewIn(endpoints, base, discovery);
  named.add(base);

  offerView(table, view, 'scheduler', base);
  board.noteOk('scheduler', base);
}
