import { expect } from 'vitest';
import { createLedger } from '../../../src/drills/ledger.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { createKvClient } from '../../real-etcd/kv-client.ts';
import { clock, until } from '../../wait.ts';

const HEAL_MS = 240_000;
const WRITES_BETWEEN_FAULTS = 50;

/** A three-member cluster, and a client that writes to it all the time. */
export interface WatchedService {
  /**
   * Waits for three healthy voters, for `condition`, and for new writes. Then checks that every member has every
   * acknowledged write.
   */
  whole(what: string, condition?: (view: PublishedView) => boolean): Promise<PublishedView>;
}

export function watchService(
  readView: () => Promise<PublishedView>,
  cleanups: AsyncDisposableStack,
): WatchedService {
  let endpoints: readonly string[] = [];
  const open = (url: string) => createKvClient({ url }, clock);
  const ledger = createLedger({ clock, endpoints: () => endpoints, open, prefix: 'ledger/', intervalMs: 20 });
  const stop = new AbortController();
  const writing = ledger.run(stop.signal);
  cleanups.defer(async () => {
    stop.abort();
    await writing;
  });
  return {
    whole: async (what, condition = () => true) => {
      const view = await until(what, HEAL_MS, async () => {
        const now = await readView();
        const { health, members, intent, blocked } = now;
        if (health.healthyVoters === 3 && members.length === 3 && intent === null && condition(now))
          return now;
        await clock.sleep(200);
        throw new Error(JSON.stringify({ health, blocked, problems: members.map(({ problem }) => problem) }));
      });
      endpoints = view.members.map(({ host, ports }) => `http://${host}:${ports?.client}`);
      const wanted = ledger.acknowledged() + WRITES_BETWEEN_FAULTS;
      await until('more writes are acknowledged', HEAL_MS, () => ledger.acknowledged() >= wanted);
      for (const url of endpoints) {
        const client = cleanups.adopt(open(url), (opened) => opened.close());
        const missing = await until(`${url} answers`, HEAL_MS, () =>
          ledger.missingFrom(client, AbortSignal.timeout(20_000)),
        );
        expect(missing).toEqual([]);
      }
      console.log(`${what}: all members have all ${ledger.acknowledged()} acknowledged writes`);
      return view;
    },
  };
}
