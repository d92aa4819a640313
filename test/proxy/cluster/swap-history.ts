import { expect } from 'vitest';
import { until } from '../../wait.ts';
import type { GoClients, Write } from './go-clients.ts';

/* Compares what the clients were told with what etcd holds. It reads etcd with etcdctl, and uses nothing from src/. */

/** The errors that promise nothing. Any other error counts as the claim that the request was not applied. */
const UNKNOWN_OUTCOME =
  /request timed out|deadline exceeded|error reading from server|connection reset|broken pipe/;

interface Range {
  readonly header: { readonly revision: number };
  readonly kvs: readonly { key: string; value: string; version: number; mod_revision: number }[];
}

/**
 * Stops the writers and checks their history.
 * @param etcdctl runs etcdctl against a member, not through the proxy
 * @returns the writes that have failed
 */
export async function checkSwaps(
  clients: GoClients,
  etcdctl: (line: string) => Promise<string>,
): Promise<readonly Write[]> {
  await clients.awaitRenewal();
  await clients.stopWriters();
  const { header, kvs } = JSON.parse(await etcdctl('get --prefix swap/ --write-out json')) as Range;
  const textOf = (base64: string): string => Buffer.from(base64, 'base64').toString();
  const stored = new Map(kvs.map((kv) => [textOf(kv.key), { ...kv, value: textOf(kv.value) }]));
  const requests = [...stored].filter(([key]) => key.startsWith('swap/request/'));
  const failed = clients.writes.filter(({ error }) => error !== undefined);

  expect(
    requests.filter(([, { version }]) => version !== 1),
    'applied twice',
  ).toEqual([]);
  const refused = failed.filter(({ error = '' }) => !UNKNOWN_OUTCOME.test(error));
  expect(
    refused.filter(({ id = '' }) => stored.has(id)),
    'refused, but applied',
  ).toEqual([]);
  const misreported = clients.writes.filter(({ id = '', error, revision, hasWon }) => {
    const kv = stored.get(id);
    return error === undefined && (kv?.mod_revision !== revision || kv?.value !== (hasWon ? 'won' : 'lost'));
  });
  expect(misreported, 'acknowledged, but not applied like that').toEqual([]);
  const counted = [...stored].reduce(
    (sum, [key, { value }]) => sum + (key.includes('/counter/') ? Number(value) : 0),
    0,
  );
  expect(counted, 'the counters').toBe(requests.filter(([, { value }]) => value === 'won').length);

  await until(
    'the watcher to catch up',
    120_000,
    () => (clients.events.at(-1)?.revision ?? 0) >= header.revision,
  );
  const watched = clients.events.filter(
    ({ id, revision }) => id.startsWith('swap/request/') && revision <= header.revision,
  );
  const happened = requests.toSorted(([, a], [, b]) => a.mod_revision - b.mod_revision).map(([key]) => key);
  expect(watched.map(({ id }) => id).join('\n') === happened.join('\n'), 'every event once, in order').toBe(
    true,
  );
  expect(clients.ends).toEqual([]);
  const applied = failed.filter(({ id = '' }) => stored.has(id)).length;
  console.log(
    `${clients.writes.length} requests; ${failed.length} failed, of which ${refused.length} were refused and ${applied} applied`,
  );
  return failed;
}
