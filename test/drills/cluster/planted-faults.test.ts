import { globSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { DRILL_PREFIX } from '../../../src/protocol/api/drill-report.ts';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import type { DrillCommand } from './drill-process.ts';
import { startLoneCopy } from './lone-copy.ts';

/* The faults are planted from outside, as an operator who doubts the drill would plant them. */

/** Suspends `corrupt-member` after its fault, and changes the copy's keys behind its back. */
async function tamper<T>(command: DrillCommand, change: (etcd: Etcd3) => Promise<T>): Promise<T> {
  const [, url = ''] = await command.says(/scheduler is at (\S+),.*damaged the database/);
  command.kill('SIGSTOP');
  const leader = (await createSchedulerClient(url).view()).members.find((member) => member.leader);
  const etcd = new Etcd3({ hosts: `${leader?.host}:${leader?.ports?.client}` });
  try {
    return await change(etcd);
  } finally {
    etcd.close();
    command.kill('SIGCONT');
  }
}

test('the loss of one write fails the drill, which names the key and its revision', async (context) => {
  const command = startLoneCopy(context, 'corrupt-member');
  const lost = await tamper(command, async (etcd) => {
    const { kvs } = await etcd.getAll().prefix(DRILL_PREFIX).exec();
    const { key, mod_revision: revision } = kvs[10] ?? expect.unreachable('the drill has written too little');
    await etcd.delete().key(key);
    return { key: key.toString(), revision };
  });
  expect(await command.reports(1)).toMatchObject([
    {
      outcome: 'failed',
      writes: { missing: 1, unaccounted: 1, named: [lost] },
      problems: [`the cluster has lost 1 acknowledged write (revision ${lost.revision})`],
    },
  ]);
});

test('a change outside the drill’s own keys fails the drill', async (context) => {
  const command = startLoneCopy(context, 'corrupt-member');
  await tamper(command, async (etcd) => await etcd.put('/registry/pods/7').value('a pod'));
  expect(await command.reports(1)).toMatchObject([{ data: { intact: false }, writes: { missing: 0 } }]);
});

test('a hole in the archive fails the drill, which names the lost revisions', async (context) => {
  const command = startLoneCopy(context, 'lose-everything');
  const [, home = ''] = await command.says(/logs are in (.+?) lose-everything,.*destroyed 3 hosts/);
  command.kill('SIGSTOP');
  // Only the segments with the drill's writes are large.
  const segments = globSync('archive/epochs/*/log/*/[0-9]*', { cwd: home }).map((name) => join(home, name));
  rmSync(segments.reduce((one, other) => (statSync(other).size > statSync(one).size ? other : one)));
  command.kill('SIGCONT');
  const [report] = await command.reports(1);
  expect(report?.problems.join()).toMatch(/lost \d+ acknowledged writes \(revisions \d+ to \d+\)/);
  expect(report?.writes?.named[0]?.key).toContain(DRILL_PREFIX);
});
