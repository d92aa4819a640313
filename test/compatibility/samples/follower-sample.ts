import { globSync, readFileSync, rmSync } from 'node:fs';
import { type Server, startServer } from '../../follow/server.ts';
import { clock, freePorts, until } from '../../wait.ts';
import { listAll, put } from './etcdctl.ts';
import type { Witness } from './sample.ts';
import { type Archiver, readView, WAIT_MS_MAX, type Workshop } from './workshop.ts';

interface Etcd {
  readonly url: string;
  /** Starts it without data, always with the same cluster ID. */
  readonly startEmpty: () => Promise<void>;
}

/** A follower whose etcd is emptied once, and another that is refused because it follows another etcd. */
export async function writeFollower(shop: Workshop): Promise<Omit<Witness, 'commit'>> {
  const etcd = await startEtcd(shop, 'own');
  let follower = await startFollower(shop, etcd, 'state');
  const ended = await shop.archiveMoment(follower);

  await etcd.startEmpty();
  await until('a full backup of the new epoch', WAIT_MS_MAX, () =>
    globSync(shop.path('archive/epochs/00000002/fulls/*/full.json')).at(0),
  );
  const moments = [ended, await shop.archiveMoment(follower, 2)];

  let unwatchedAtMs: number | undefined;
  if (shop.isSince('0.10')) {
    await follower.stop();
    unwatchedAtMs = await writeUnwatched(etcd);
    follower = await startFollower(shop, etcd, 'state');
    moments.push(await shop.archiveMoment(follower, 2));
  }

  if (shop.isSince('0.9')) {
    // Otherwise the other cluster ID ends it before it has found the living writer, and it remembers nothing.
    const flags = shop.isSince('0.10') ? ['--take-over-epoch=2'] : [];
    const refused = await startFollower(shop, await startEtcd(shop, 'other'), 'refused', flags);
    await until('the refusal', WAIT_MS_MAX, () =>
      readFileSync(shop.path('refused/record'), 'utf8').includes('foreignArchiveId'),
    );
    await refused.stop();
    shop.keep('refused');
  }

  const spooled = await shop.spoolMoment(follower, 2);
  shop.keep('state');
  shop.keep('state-config');
  return { moments, spooled, ...(unwatchedAtMs && { unwatchedAtMs }) };
}

/** Longer than a write may be under way to an archiver that runs. */
const UNWATCHED_MS = 10_000;

/** Makes two writes with a pause between them, and returns the time in its middle. */
async function writeUnwatched({ url }: Etcd): Promise<number> {
  await put(url, 'overwritten', 'before the pause');
  const middleMs = clock.wallMs() + UNWATCHED_MS / 2;
  await clock.sleep(UNWATCHED_MS);
  await put(url, 'overwritten', 'after the pause');
  return middleMs;
}

async function startEtcd(shop: Workshop, name: string): Promise<Etcd> {
  const [url, peerUrl] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
  const data = shop.path(`${name}.etcd`);
  const command = [
    ...[
      shop.path('bin/etcd'),
      `--name=${name}`,
      `--data-dir=${data}`,
      `--initial-cluster=${name}=${peerUrl}`,
    ],
    ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
  ];

  let server: Server | null = null;
  const startEmpty = async (): Promise<void> => {
    await server?.stop('SIGKILL');
    rmSync(data, { recursive: true, force: true });

    server = startServer(shop.context, command, {});
    await until('etcd', WAIT_MS_MAX, () => listAll(url));
  };

  await startEmpty();
  return { url, startEmpty };
}

async function startFollower(
  shop: Workshop,
  { url }: Etcd,
  state: string,
  flags: readonly string[] = [],
): Promise<Archiver> {
  const [port] = await freePorts(1);
  const options = {
    endpoints: url,
    archive: '../archive',
    'state-dir': `../${state}`,
    port,
    ...(shop.isSince('0.10') && { 'archive-key-file': 'none' }),
  };
  shop.write(`${state}-config/follower.json`, JSON.stringify(options));

  const server = shop.serve('backup', 'follow', `--config=${shop.path(`${state}-config`)}`, ...flags);
  return {
    etcdUrl: () => url,
    archive: async () => (await readView(server, `http://127.0.0.1:${port}/v1/follower`)).archive,
    stop: () => server.stop('SIGTERM'),
  };
}
