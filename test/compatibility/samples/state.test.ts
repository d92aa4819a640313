import { existsSync, globSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, expect, type TestContext, test } from 'vitest';
import type { StateStore } from '../../../src/base/ports.ts';
import { versionsIn } from '../../../src/framework/archiving/version-log.ts';
import { decodeBatches } from '../../../src/framework/timeline/timeline-entries.ts';
import { createFileVolume } from '../../../src/member/file-volume.ts';
import { clientUrlOf, peerUrlOf } from '../../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { reportSchema } from '../../../src/protocol/record/recovery.ts';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { parseOrderKey } from '../../../src/protocol/signature.ts';
import { heldSchema } from '../../../src/proxy/certificate/certificate-keeper.ts';
import { savedMembersSchema } from '../../../src/proxy/members/member-table.ts';
import { readFollowerState } from '../../../src/runtime/follower/follower-state.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { openSavedFile } from '../../../src/runtime/proxy/saved-file.ts';
import { authorityKeysIn, keyFilesIn, keyNodesIn } from '../../../src/runtime/state/authority-keys.ts';
import { openFileStateStore } from '../../../src/runtime/state/file-state-store.ts';
import { readSecretNode } from '../../../src/runtime/state/secret-node.ts';
import {
  createZooKeeperStateStore,
  type ZooKeeperStateStoreOptions,
} from '../../../src/runtime/state/zookeeper-state-store.ts';
import { createAuthorities } from '../../../src/runtime/tls/authorities.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import { silentLogger as log } from '../../silent-logger.ts';
import { createMemoryZooKeeper } from '../../sim/memory-zookeeper.ts';
import { clock } from '../../wait.ts';
import {
  isAtLeast,
  KINDS,
  kindsOf,
  listSamples,
  type Sample,
  type SeenCluster,
  unpackSample,
} from './sample.ts';

/** The second line of a state file. */
const jsonIn = (content: Buffer | string): Record<string, unknown> =>
  JSON.parse(String(content).split('\n')[1] ?? '');

/** Lists each value of a JSON document behind its path. */
function valuesOf(json: unknown, path = ''): readonly string[] {
  if (typeof json !== 'object' || json === null) return [`${path} = ${JSON.stringify(json)}`];
  return Object.entries(json).flatMap(([name, inner]) => valuesOf(inner, `${path}.${name}`));
}

/** What a migration puts into another form. */
const MIGRATED = /^\.(schemaVersion|epoch\.waitedMs) /;

async function expectWholeRecord(
  store: StateStore,
  content: Buffer,
  seen: SeenCluster | undefined,
): Promise<ClusterRecord> {
  const record = parseRecord((await store.load())?.bytes ?? expect.unreachable());
  expect(parseRecord(serializeRecord(record))).toEqual(record);

  const read = new Set(valuesOf(record));
  expect(valuesOf(jsonIn(content)).filter((value) => !read.has(value) && !MIGRATED.test(value))).toEqual([]);

  const { clusterId, frameworkId, members, tasks, volumes } = seen ?? expect.unreachable();
  const { seats } = record;
  expect([record.epoch.clusterId, record.framework.id]).toEqual([clusterId, frameworkId]);
  expect(
    new Set(
      seats.map((seat) => ({
        id: seat.data?.memberId,
        peerUrl: peerUrlOf(seat),
        clientUrl: clientUrlOf(seat),
      })),
    ),
  ).toEqual(new Set(members));
  expect(tasks).toEqual(expect.arrayContaining(seats.map(({ task }) => task)));
  expect(seats.map(({ volumeId }) => volumeId).toSorted()).toEqual(volumes.toSorted());
  return record;
}

async function expectTimeline(store: StateStore, { cluster }: ClusterRecord): Promise<void> {
  const { entries, damaged } = decodeBatches(cluster, await store.read('timeline'));
  expect(damaged).toBe(0);
  expect(JSON.stringify(entries)).toContain('has formed');
}

async function expectVolumes({ directory }: Sample, { seats, cluster, epoch }: ClusterRecord): Promise<void> {
  for (const { volumeId, slot, data } of seats) {
    const volume = createFileVolume(join(directory, 'volumes', volumeId));
    await volume.open({ volumeId, walVolumeId: null, cluster, slot });

    const identity = { slot, epoch: epoch.number, clusterId: epoch.clusterId, memberId: data?.memberId };
    expect(await volume.readIdentity()).toMatchObject(identity);
    expect(await volume.readFence()).toMatchObject({ epoch: epoch.number });
  }
}

async function openFiles(context: TestContext, directory: string): Promise<StateStore> {
  const store = await openFileStateStore(directory);
  context.onTestFinished(() => store.close());
  return store;
}

describe.for(listSamples('open'))('the state directory of release $release', (name) => {
  test('has records that agree with etcd and Mesos', async (context) => {
    const { directory, witness } = unpackSample(context, name);

    for (const [folder, seen] of Object.entries(witness.clusters ?? expect.unreachable())) {
      const content = readFileSync(join(directory, folder, 'record'));
      await expectWholeRecord(await openFiles(context, join(directory, folder)), content, seen);
    }
  });

  test('has its logs, and agrees with the volumes', async (context) => {
    const sample = unpackSample(context, name);
    const store = await openFiles(context, join(sample.directory, 'state'));
    const record = parseRecord((await store.load())?.bytes ?? expect.unreachable());
    await expectVolumes(sample, record);

    if (isAtLeast(name.release, '0.3')) await expectTimeline(store, record);
    if (isAtLeast(name.release, '0.10'))
      expect(await versionsIn(store).load()).toMatchObject([{ archiveId: record.archive?.id }]);
    if (isAtLeast(name.release, '0.2')) {
      const reports = (await store.read('recoveries')).map((entry) => reportSchema.parse(JSON.parse(entry)));
      expect(reports.at(-1)?.id).toBe(record.recoveries.at(-1)?.id ?? expect.unreachable());
    }
  });
});

type Nodes = Readonly<Record<string, string>>;

const readNodes = (directory: string): Nodes =>
  JSON.parse(readFileSync(join(directory, 'zookeeper.json'), 'utf8'));
const recordIn = (nodes: Nodes): Buffer => Buffer.from(nodes['/sample/etcd/record'] ?? '', 'base64');

async function fillZooKeeper(context: TestContext, nodes: Nodes): Promise<ZooKeeperStateStoreOptions> {
  const { zooKeeper } = createMemoryZooKeeper(clock).client({ timeoutMs: 600_000 });
  context.onTestFinished(() => zooKeeper.close());

  const session = await zooKeeper.session();
  for (const [path, data] of Object.entries(nodes)) await session.create(path, Buffer.from(data, 'base64'));
  return { zooKeeper, nodes: frameworkNodes('/sample', 'etcd'), clock, ids: createSystemIds(), log };
}

test.for(listSamples('closed'))(
  'the nodes of release $release have the record and the keys',
  async (name, context) => {
    const sample = unpackSample(context, name);
    const pathOf = (file: string): string => join(sample.directory, file);
    const nodes = readNodes(sample.directory);
    const shared = await fillZooKeeper(context, nodes);
    const store = createZooKeeperStateStore(shared);

    const content = recordIn(nodes);
    const record = await expectWholeRecord(store, content, sample.witness.clusters?.['zookeeper']);
    await expectVolumes(sample, record);

    const keyFile = existsSync(pathOf('keys/order-key.pem')) ? pathOf('keys/order-key.pem') : null;
    const pem =
      keyFile === null ? await readSecretNode(shared, shared.nodes.orderKey) : readFileSync(keyFile, 'utf8');
    const orderKey = parseOrderKey(pem ?? expect.unreachable());
    if (!isAtLeast(name.release, '0.3')) return;

    await expectTimeline(store, record);
    const { id, certificate } = record.tls?.authorities[0] ?? expect.unreachable();
    const places = [
      keyNodesIn(shared, keyFile === null ? null : () => Promise.resolve(orderKey)),
      keyFilesIn(pathOf('state'), keyFile),
    ];
    for (const place of places) {
      const authorities = createAuthorities(authorityKeysIn(place, [], log), clock);
      await authorities.load(id);
      expect(authorities.held()).toMatchObject([{ id, certificate }]);
    }
  },
);

test.for(
  listSamples('open', 'closed').filter(({ release, kind }) =>
    isAtLeast(release, kind === 'open' ? '0.2' : '0.3'),
  ),
)('a proxy of release $release has saved the members of the $kind cluster', async (name, context) => {
  const { directory, witness } = unpackSample(context, name);
  const load = async <T>(kind: 'view' | 'certificate', parse: (json: unknown) => T): Promise<T | null> => {
    const [file = ''] = globSync(join(directory, `proxy/*.${kind}`));
    return (await openSavedFile(file, { name: kind, parse, otherwise: '' }, { clock, log })).initial;
  };

  const seen = witness.clusters?.[name.kind === 'open' ? 'state' : 'zookeeper'] ?? expect.unreachable();
  const { view } = (await load('view', savedMembersSchema.parse)) ?? expect.unreachable();
  expect(view?.members.map(({ client }) => client).toSorted()).toEqual(
    seen.members.map(({ clientUrl }) => clientUrl).toSorted(),
  );

  if (name.kind === 'closed')
    expect((await load('certificate', heldSchema.parse))?.own).toEqual(expect.anything());
});

test.for(listSamples('follower'))(
  'a follower of release $release remembers its archive',
  async (name, context) => {
    const { directory } = unpackSample(context, name);
    const { archiveId } = JSON.parse(readFileSync(join(directory, 'archive/archive.json'), 'utf8'));

    const states: Record<string, unknown> = {};
    for (const file of globSync(join(directory, '*/record'))) {
      const state = await readFollowerState(dirname(file));
      expect(state).toMatchObject(jsonIn(readFileSync(file))['follower'] as object);
      states[basename(dirname(file))] = state;
    }

    expect(states).toMatchObject({
      state: { archive: { id: archiveId } },
      ...(isAtLeast(name.release, '0.9') && { refused: { foreignArchiveId: archiveId } }),
    });
  },
);

test('every earlier release has all its samples', () => {
  const changelog = readFileSync(join(import.meta.dirname, '../../../CHANGELOG.md'), 'utf8');
  const headings = [...changelog.matchAll(/^## (\S+)/gm)].map(([, heading = '']) => heading);
  // The first heading is that of this commit, which cannot have samples of itself.

  const wanted = headings.slice(1).flatMap((release) => kindsOf(release).map((kind) => ({ release, kind })));
  expect(listSamples(...KINDS)).toEqual(expect.arrayContaining(wanted));
});

test('the samples have a record of each schema that a release has written', (context) => {
  const schemas = listSamples('open', 'closed').flatMap((name) => {
    const { directory } = unpackSample(context, name);
    const contents =
      name.kind === 'open'
        ? globSync(join(directory, '*/record')).map((file) => readFileSync(file))
        : [recordIn(readNodes(directory))];
    return contents.map((content) => jsonIn(content)['schemaVersion']);
  });

  expect(schemas).toEqual(expect.arrayContaining([3, 4, 5, 6, 7, 8, 9, 10, 11]));
});
