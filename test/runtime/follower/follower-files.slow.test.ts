import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readStoredFollowOptions } from '../../../src/runtime/follower/follower-config.ts';
import { loadFollowerState } from '../../../src/runtime/follower/follower-state.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { readConfigFile } from '../../../src/runtime/scheduler/config-file.ts';
import { openFileStateStore } from '../../../src/runtime/state/file-state-store.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';

const NOBODY = 65_534;

/** What the other commands do with a directory in which they see no follower.json. */
function readAnyOptions(directory: string): Promise<unknown> {
  return readConfigFile({ argv: [`--config=${directory}`], environment: {} });
}

test('the state of release 0.8 opens, and keeps its fields when a refusal is added', async (context) => {
  const directory = temporaryDirectory(context);
  const store = await openFileStateStore(directory);
  context.onTestFinished(() => store.close());
  const load = (): ReturnType<typeof loadFollowerState> =>
    loadFollowerState(store, directory, createSystemIds());

  const released = { id: 'follower', archive: { id: 'archive', place: '/mnt/archive' } };
  await store.save(Buffer.from(JSON.stringify({ follower: released })), null);
  const { state, saveState } = await load();
  expect(state).toEqual(released);

  const added = { foreignArchiveId: 'archive', followed: { archiveId: 'archive', epoch: 1 } };
  await saveState({ ...state, ...added });
  expect((await load()).state).toEqual({ ...released, ...added });
});

test.for([readStoredFollowOptions, readAnyOptions])(
  'whoever cannot enter the directory is told to run as root: %o',
  async (read, context) => {
    const directory = temporaryDirectory(context);
    const isRoot = process.getuid?.() === 0;
    writeFileSync(join(directory, 'follower.json'), '{}');
    chmodSync(directory, 0);

    if (isRoot) process.seteuid?.(NOBODY);
    try {
      await expect(read(directory)).rejects.toMatchObject({
        message: expect.not.stringContaining('.json'),
        hint: expect.stringContaining('as root'),
      });
    } finally {
      if (isRoot) process.seteuid?.(0);
      chmodSync(directory, 0o700);
    }
  },
);
