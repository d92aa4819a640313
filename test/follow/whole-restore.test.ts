import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { toArguments } from './kubeadm.ts';
import { initialCluster } from './member.ts';
import { expectServes } from './oracle.ts';
import { startTrial } from './trial.ts';

test('only members with the same data form a cluster, and an undo then names the old epoch', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const { members } = trial;
  const follower = await trial.follow();
  const earlier = await trial.writeAndArchive(follower);
  const later = await trial.writeAndArchive(follower);
  await Promise.all(members.map((member) => member.stop()));

  // The last host resolves its target to another revision.
  const moments = [earlier, earlier, later];
  for (const [index, member] of members.entries()) {
    member.deleteData();
    const to = String(moments[index]?.revision);
    await trial.run('restore', {
      archive: trial.archive,
      to,
      'raise-by': '0',
      ...member.identity,
      ...initialCluster(members),
    });
  }

  const [one, two, stray] = members;
  if (one === undefined || two === undefined || stray === undefined) expect.unreachable();
  const strayServer = stray.launch();
  await Promise.all([one.start(), two.start()]);
  await expectServes(one, earlier);
  await expect.poll(strayServer.output, { timeout: 60_000 }).toContain('cluster ID mismatch');
  await strayServer.stop('SIGKILL');

  await follower.awaitArchived(earlier.revision, 2);
  const flags = {
    archive: trial.archive,
    endpoints: one.url,
    ...trial.setUp.client,
    to: String(earlier.revision),
  };
  const { code, stderr } = await runCli(['backup', 'undo', '/ledger/1', '--dry-run', ...toArguments(flags)]);
  expect([code, stderr]).toEqual([0, expect.stringContaining(`For revision ${earlier.revision} of epoch 1`)]);
});
