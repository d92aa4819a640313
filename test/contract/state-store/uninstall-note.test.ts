import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { StateStore, UninstallNote } from '../../../src/base/ports.ts';
import { createSystemClock } from '../../../src/runtime/machine/clock.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { openFileStateStore } from '../../../src/runtime/state/file-state-store.ts';
import {
  createZooKeeperStateStore,
  uninstallNoteInZooKeeper,
} from '../../../src/runtime/state/zookeeper-state-store.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import { forgetFramework } from '../../../src/zookeeper/tree.ts';
import { lacksZooKeeper } from '../../needs.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryNote } from '../../sim/memory-note.ts';
import { createMemoryStore } from '../../sim/memory-store.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';
import { connectTo } from '../zookeeper/real.ts';

interface State {
  readonly note: UninstallNote;
  /** Removes all that an uninstall removes. */
  readonly clear: StateStore['clear'];
  /** Absent if the note has no checksum. */
  readonly damage?: () => Promise<unknown>;
}

async function inDirectory(): Promise<State> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-note-'));
  const store = await openFileStateStore(directory);
  onTestFinished(async () => {
    await store.close();
    await rm(directory, { recursive: true });
  });
  return {
    note: store.uninstallNote,
    clear: store.clear,
    damage: () => writeFile(store.uninstallNote.place, 'x'),
  };
}

async function inZooKeeper(): Promise<State> {
  const server = await startZooKeeper();
  const zooKeeper = connectTo([server.port], { credentials: { user: 'etcd', password: 'secret' } });
  onTestFinished(async () => {
    await zooKeeper.close();
    await server.dispose();
  });
  const nodes = frameworkNodes('/some/place', 'etcd', true);
  const options = { zooKeeper, nodes, clock: createSystemClock(), ids: createSystemIds(), log: silentLogger };
  const store = createZooKeeperStateStore(options);
  const session = await zooKeeper.session();
  return {
    note: uninstallNoteInZooKeeper(options),
    clear: async () => {
      await store.clear();
      await forgetFramework(session, nodes);
    },
    damage: () => session.set(nodes.uninstalled, Buffer.from('x'), null),
  };
}

const inMemory = (): Promise<State> =>
  Promise.resolve({ note: createMemoryNote(), clear: createMemoryStore().clear });

describe.for([
  { name: 'a directory', open: inDirectory },
  { name: 'ZooKeeper', open: inZooKeeper },
  { name: 'memory', open: inMemory },
])('the note of an uninstall in $name', ({ open }) => {
  it('outlasts the state, is replaced and removed, and is checked when read', async (context) => {
    if (open === inZooKeeper && lacksZooKeeper()) context.skip('ZooKeeper is missing');
    const { note, clear, damage } = await open();
    expect(await note.load()).toBeNull();
    await note.remove();

    await note.save(Buffer.from('one'));
    await note.save(Buffer.from('two'));
    await clear();
    expect(Buffer.from((await note.load()) ?? []).toString()).toBe('two');

    if (damage !== undefined) {
      await damage();
      await expect(note.load()).rejects.toMatchObject({
        code: 'corrupt',
        hint: expect.stringContaining('delete it'),
      });
    }

    await note.remove();
    expect(await note.load()).toBeNull();
  });
});
