import { execFileSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { TRIAL_ALARM } from '../../../src/protocol/record/move.ts';
import { connectZooKeeper } from '../../../src/runtime/state/ensembles.ts';
import { s3ServerProgram, startS3Server } from '../../contract/archive-store/s3-server.ts';
import { ADMIN_TOKEN, writeTokens, ZOOKEEPER_LOGIN } from '../../readme-set-up.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';
import type { Moment, SeenCluster, Witness } from './sample.ts';
import { SampleCluster } from './sample-cluster.ts';
import { TEST_KEY, WAIT_MS_MAX, type Workshop } from './workshop.ts';

type Seen = Omit<Witness, 'commit'>;

const CHECKOUT = '--artifact=checkout';
/** PKCS #8 for an Ed25519 key, up to its 32 bytes. */
const ED25519_PREFIX = '302e020100300506032b657004220420';

/** Three members without TLS, with the state in files. They live through a restore. */
export async function writeOpen(shop: Workshop): Promise<Seen> {
  const cluster = await SampleCluster.create(shop, 3, [CHECKOUT, `--archive=${shop.path('archive')}`]);
  const clusters: Record<string, SeenCluster> = {};
  const keepRecord = async (name: string, sign: RegExp): Promise<void> => {
    await until(name, WAIT_MS_MAX, () => sign.test(readFileSync(shop.path('state/record'), 'utf8')));
    shop.keep(`${name}/record`, shop.path('state/record'));
    clusters[name] = await cluster.observe();
  };

  const first = await shop.archiveMoment(cluster);
  await cluster.command('backup', 'now');
  const moments = [first, await shop.archiveMoment(cluster)];
  await keepRecord('formed', /"formed"/);

  if (shop.isSince('0.2')) {
    await cluster.stop();
    await cluster.start('--uninstall=true');
    await cluster.command('uninstall', '--cancel');
    await keepRecord('cancelled', /"cancelledUninstall":\{/);
    await cluster.stop();
    await cluster.start();

    await cluster.command('restore', '--into-cluster', `--to=${first.revision}`, '--yes');
    await cluster.awaitHealthy();
    await cluster.startProxy();
    await until('a full backup of the new epoch', WAIT_MS_MAX, () =>
      globSync(shop.path('archive/epochs/00000002/fulls/*/full.json')).at(0),
    );
    moments.push(await shop.archiveMoment(cluster, 2));
  }

  const spooled = await shop.spoolMoment(cluster, moments.at(-1)?.epoch);
  clusters['state'] = await cluster.observe();
  shop.keep('state');
  cluster.keepVolumes();
  await cluster.keepProxy();

  if (shop.isSince('0.7')) await cluster.start();

  if (shop.isSince('0.10')) {
    await cluster.adopt('adopted', '--archive-key-file=none');
    shop.keep('adopted');

    await cluster.shrinkWithGap();
    await keepRecord('gap', /"slots":\["etcd-1"\]/);
  }

  if (shop.isSince('0.7')) {
    await fenceForMove(cluster.etcdUrl());
    await keepRecord('fenced', /"fencedBy"/);
  }
  return { moments, spooled, clusters };
}

/** Raises the alarm with which another scheduler's move makes a cluster read-only. */
async function fenceForMove(url: string): Promise<void> {
  const memberID = String(BigInt(`0x${TRIAL_ALARM}`) + 1n);
  const body = JSON.stringify({ action: 'ACTIVATE', alarm: 'CORRUPT', memberID });
  await callGateway(url, 'maintenance/alarm', body);
}

/** One member with the state in ZooKeeper, an encrypted archive, and all that the release has of TLS. */
export async function writeClosed(shop: Workshop): Promise<Seen> {
  const zooKeeper = await startZooKeeper();
  shop.context.onTestFinished(zooKeeper.dispose);
  const cluster = await SampleCluster.create(shop, 1, [
    `--zk-framework-persist=zk://${zooKeeper.address}/sample`,
    `--archive=${shop.path('archive')}`,
    ...closedOptions(shop),
  ]);
  if (shop.isSince('0.3')) await cluster.startProxy(`--proxy-token-file=${shop.path('proxy.token')}`);

  const moment = await shop.archiveMoment(cluster);
  if (shop.isSince('0.4')) {
    await until('the copy', WAIT_MS_MAX, async () => {
      const { archive } = await cluster.view<{ archive: { copy: { copiedRevision: string } } }>();
      return (
        archive.copy.copiedRevision === moment.revision && globSync(shop.path('copy/tls/keys')).length > 0
      );
    });
  }

  const spooled = await shop.spoolMoment(cluster);
  const clusters = { zookeeper: await cluster.observe() };
  for (const name of ['state', 'keys']) shop.keep(name);
  if (shop.isSince('0.4')) shop.keep('copy');
  cluster.keepVolumes();
  await cluster.keepProxy();

  // Of this release's features, only a forced rotation needs its newest schema.
  if (shop.release === '0.4') {
    await cluster.start();
    await cluster.command('tls', 'rotate-ca', '--force');
    await cluster.stop();
  }

  shop.write('sample/zookeeper.json', JSON.stringify(await listNodes(zooKeeper.port, '/sample')));
  return { moments: [moment], spooled, clusters };
}

export function writeOrderKey(shop: Workshop): string {
  const key = createPrivateKey({
    key: Buffer.from(ED25519_PREFIX + TEST_KEY, 'hex'),
    format: 'der',
    type: 'pkcs8',
  });
  return shop.write('keys/order-key.pem', key.export({ format: 'pem', type: 'pkcs8' }).toString());
}

function closedOptions(shop: Workshop): readonly string[] {
  const options = [
    `--archive-key-file=${shop.write('keys/archive.key', TEST_KEY)}`,
    `--zk-auth-file=${shop.write('keys/zk.auth', `${ZOOKEEPER_LOGIN.user}:${ZOOKEEPER_LOGIN.password}`)}`,
  ];

  if (shop.isSince('0.3')) {
    shop.env['ETCD_MESOS_API_TOKEN'] = ADMIN_TOKEN;
    options.push('--tls=required', `--api-roles-file=${writeTokens(shop.home).rolesFile}`);
  }
  // Without this option, the order key is a node in ZooKeeper.
  if (shop.isSince('0.4'))
    options.push(`--order-key-file=${writeOrderKey(shop)}`, `--archive-copy=${shop.path('copy')}`);
  if (shop.isSince('0.5')) options.push('--etcd-flags=--max-txn-ops=256');
  if (shop.isSince('0.6')) {
    const request =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=only-for-tests';
    const files = [
      '-addext',
      'keyUsage=critical,keyCertSign,cRLSign',
      '-keyout',
      'ca-key.pem',
      '-out',
      'ca.pem',
    ];
    execFileSync('openssl', [...request.split(' '), ...files], { cwd: shop.path('keys'), stdio: 'pipe' });
    options.push(
      `--tls-ca-certificate-file=${shop.path('keys/ca.pem')}`,
      `--tls-ca-key-file=${shop.path('keys/ca-key.pem')}`,
    );
  }
  return options;
}

/** Returns the content of each lasting node in Base64, parents first. */
async function listNodes(port: number, root: string): Promise<Readonly<Record<string, string>>> {
  const client = connectZooKeeper([{ host: '127.0.0.1', port }], 30_000, ZOOKEEPER_LOGIN, silentLogger);
  const session = await client.session();
  const nodes: Record<string, string> = {};

  const paths = [root];
  for (const path of paths) {
    const { data, stat } = await session.get(path);
    if (stat.owner === null) nodes[path] = Buffer.from(data).toString('base64');
    paths.push(...(await session.children(path)).map((name) => `${path}/${name}`));
  }

  await client.close();
  return nodes;
}

/** The first pack ends with segment 499. Pruning up to this one keeps the sample small. */
const PRUNED_SEGMENTS = 470;
const SEGMENT_MS = 10;

/** Writes about once for each segment. Starting etcdctl for each write would take minutes. */
async function writeUntil(cluster: SampleCluster, isDone: () => boolean): Promise<void> {
  const body = JSON.stringify({ key: Buffer.from('overwritten').toString('base64') });

  for (let writes = 0; !isDone(); writes += 1) {
    if (writes > 20 * PRUNED_SEGMENTS) throw new Error('the archive has not changed as expected');

    await callGateway(cluster.etcdUrl(), 'kv/put', body);
    await clock.sleep(SEGMENT_MS);
  }
}

async function callGateway(url: string, method: string, body: string): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_MS_MAX);
  const response = await fetch(`${url}/v3/${method}`, { method: 'POST', body, signal });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

/** An archive in S3 that is pruned, and thinned, pinned and packed if the release can. */
export async function writeBucket(shop: Workshop): Promise<Seen> {
  const s3 = await startS3Server(s3ServerProgram() ?? 'versitygw');
  shop.context.onTestFinished(s3.close);
  shop.env['AWS_ACCESS_KEY_ID'] = s3.credentials.accessKeyId;
  shop.env['AWS_SECRET_ACCESS_KEY'] = s3.credentials.secretAccessKey;

  const objects = join(s3.directory, s3.bucket, 'sample');
  const [archive, endpoint] = [`--archive=s3://${s3.bucket}/sample`, `http://127.0.0.1:${s3.port}`];
  const backup = (...args: readonly string[]): Promise<string> =>
    shop.run('backup', ...args, archive, `--s3-endpoint=${endpoint}`, '--s3-path-style');
  const namesOf = (pattern: string): readonly string[] =>
    globSync(join(objects, 'epochs/*', pattern))
      .map((file) => basename(file))
      .toSorted();

  const cluster = await SampleCluster.create(shop, 1, [
    CHECKOUT,
    archive,
    `--archive-s3-endpoint=${endpoint}`,
    '--archive-s3-path-style=true',
    `--archive-segment-interval=${SEGMENT_MS}ms`,
  ]);
  const backUpMoment = async (): Promise<Moment> => {
    const moment = await shop.archiveMoment(cluster);
    await cluster.command('backup', 'now');
    return moment;
  };
  const prune = (...more: readonly string[]): Promise<string> =>
    backup('prune', '--keep=0s', '--keep-fulls=1', '--yes', ...more);

  const moments: Moment[] = [];
  if (shop.isSince('0.6')) {
    moments.push(await backUpMoment());
    await prune();

    moments.push({ ...(await backUpMoment()), pin: 'audit' });
    await backup('pin', 'audit', namesOf('fulls/*').at(-1) ?? '');
  }

  if (shop.isSince('0.5'))
    await writeUntil(cluster, () => Number(namesOf('log/*/*').at(-1) ?? 0) >= PRUNED_SEGMENTS);
  moments.push(await backUpMoment());
  await prune(...(shop.isSince('0.6') ? ['--keep-thinned=daily=7'] : []));
  moments.push(await shop.archiveMoment(cluster));

  if (shop.isSince('0.5')) await writeUntil(cluster, () => namesOf('packs/*/*').length > 0);
  moments.push(await shop.archiveMoment(cluster));
  await cluster.stop();
  shop.keep('archive', objects);
  return { moments };
}
