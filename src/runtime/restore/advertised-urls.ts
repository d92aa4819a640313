import { lookup } from 'node:dns/promises';
import { membersIn } from '../../backup/recovery/data-directory.ts';
import { peerUrlsIn } from '../../backup/recovery/raft-snapshot.ts';
import type { NewDataDirectory } from '../../backup/restore/data-directory.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';

/**
 * Rejects unless the member advertises the URLs that the initial cluster lists for it. Otherwise the directory was
 * probably meant for another member. As in etcd, host names are equal if they lead to the same address.
 */
export async function assertAdvertised({
  name,
  initialCluster,
  peerUrls,
}: Omit<NewDataDirectory, 'token'>): Promise<void> {
  const listed = membersIn(initialCluster).find((member) => member.name === name)?.peerUrl ?? '';
  if (peerUrlsIn(listed).join() === peerUrlsIn(peerUrls).join()) return;
  if ((await withAddresses(listed)) === (await withAddresses(peerUrls))) return;
  throw new RestoreError(
    'bad-output',
    `--initial-advertise-peer-urls is ${peerUrls}, but --initial-cluster gives ${name} the URL ${listed}`,
    { hint: 'Check --name, and pass the same URLs in both options.' },
  );
}

async function withAddresses(peerUrls: string): Promise<string> {
  const resolved = peerUrlsIn(peerUrls).map(async (url) => {
    const [, scheme, host = '', port] = /^(\w+):\/\/\[?(.*?)\]?:(\d+)$/.exec(url) ?? [];
    const { address } = await lookup(host, { order: 'ipv4first' }).catch(() => ({ address: host }));
    return `${scheme} ${address} ${port}`;
  });
  return (await Promise.all(resolved)).toSorted().join();
}
