import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { ListedKey, Listing, SeenCluster } from './sample.ts';

/* Writes and reads with etcd's own client, so that the witness shares no code with etcd-mesos. */

async function etcdctl(
  url: string,
  args: readonly string[],
  input: Uint8Array | string = '',
): Promise<string> {
  const flags = [`--endpoints=${url}`, '--command-timeout=30s', '--write-out=json'];
  const running = promisify(execFile)('etcdctl', [...flags, ...args]);
  // Most commands exit without reading their input.
  running.child.stdin?.on('error', () => undefined).end(input);
  return (await running).stdout;
}

/** Keeps numbers as text, because etcd's IDs have 64 bits. */
async function ask<T>(url: string, ...args: readonly string[]): Promise<T> {
  const keepDigits = (_: string, value: unknown, context?: { readonly source?: string }): unknown =>
    typeof value === 'number' ? context?.source : value;
  return JSON.parse(await etcdctl(url, args), keepDigits) as T;
}

const hexOf = (decimal: string): string => BigInt(decimal).toString(16);

export async function put(url: string, key: string, value: string): Promise<string> {
  const { header } = await ask<{ header: { revision: string } }>(url, 'put', key, value);
  return header.revision;
}

/** Makes each kind of write once. */
export async function writeRound(url: string, round: number): Promise<void> {
  await put(url, 'overwritten', `round ${round}`);
  await put(url, `${round}/größe`, '');
  await etcdctl(url, ['put', `${round}/bytes`], Buffer.from([0, 255, 10, 128, round]));

  const { ID } = await ask<{ ID: string }>(url, 'lease', 'grant', String(3600 + round));
  await etcdctl(url, ['put', `--lease=${hexOf(ID)}`, `${round}/leased`, 'held']);

  await etcdctl(url, ['del', '--prefix', 'deleted/']);
  await etcdctl(
    url,
    ['txn'],
    `\nput deleted/${round}a one\nput deleted/${round}b two\ndel ${round - 1}/bytes\n\n\n`,
  );
}

export async function listAll(url: string): Promise<Listing> {
  type Range = { header: { revision: string }; kvs?: readonly ListedKey[] };
  const { header, kvs: keys = [] } = await ask<Range>(url, 'get', '--prefix', '');

  const leases: Record<string, string> = {};
  for (const { lease } of keys) {
    if (lease === undefined) continue;

    const answer = await ask<{ 'granted-ttl': string }>(url, 'lease', 'timetolive', hexOf(lease));
    leases[lease] = answer['granted-ttl'];
  }
  return { revision: header.revision, keys, leases };
}

export async function listMembers(url: string): Promise<Pick<SeenCluster, 'clusterId' | 'members'>> {
  type Member = { ID: string; peerURLs: readonly string[]; clientURLs: readonly string[] };
  type List = { header: { cluster_id: string }; members: readonly Member[] };
  const { header, members } = await ask<List>(url, 'member', 'list');

  return {
    clusterId: hexOf(header.cluster_id),
    members: members.map(({ ID, peerURLs, clientURLs }) => ({
      id: hexOf(ID),
      peerUrl: peerURLs.join(),
      clientUrl: clientURLs.join(),
    })),
  };
}
