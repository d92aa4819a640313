import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { discard, READ_LOG } from '../member/recovery/job-orders.ts';
import { etcdBinaries } from './binaries.ts';
import {
  finishJob,
  killAndRelaunch,
  memberFor,
  NEW_EPOCH,
  startDrafts,
  WAL_VOLUME,
  withKeys,
  writeDrafts,
} from './supervised-recovery.ts';

test.for(etcdBinaries().map(({ version, path }) => [version.text, path] as const))(
  'a frozen etcd %s and a blank volume begin a new epoch with every write',
  async ([, etcd], context) => {
    const [survivor, blank] = [
      await memberFor(context, etcd, 0, WAL_VOLUME),
      await memberFor(context, etcd, 1),
    ];
    await Promise.all([survivor.start(), blank.start()]);
    const before = await survivor.bootstrap();
    await withKeys(survivor, async (keys) => {
      for (let index = 0; index < 50; index += 1) await keys.put(`key-${index}`, 'value', context.signal);
      process.kill(before.etcd?.pid ?? expect.unreachable(), 'SIGSTOP');
    });

    const { result } = await finishJob(survivor, READ_LOG);
    expect(result).toMatchObject({ log: { last: { term: before.floor?.term }, damage: null } });
    expect(await writeDrafts(survivor, [blank])).toMatchObject({ revision: '51' });
    await killAndRelaunch(survivor);
    await startDrafts([survivor, blank]);

    for (const member of [survivor, blank]) {
      expect(
        await withKeys(member, async (keys) => await keys.range('k', 'l', 99, context.signal)),
      ).toHaveLength(50);
      const { identity, etcd: running } = await member.status();
      expect(identity?.clusterId).not.toBe(before.identity?.clusterId);
      // The founders would wait for each other in the initial corruption check.
      expect(await readFile(`/proc/${running?.pid}/cmdline`, 'utf8')).not.toMatch(/corrupt/i);
    }
    expect((await survivor.status()).recovery).toMatchObject({ hasOldEpochs: true, hasWorkFiles: false });
    await survivor.order(discard('old-epochs'), NEW_EPOCH);
    for (const path of [survivor.volumePath, survivor.walPath])
      expect(await readdir(path)).not.toContain('epoch-1');
  },
);
