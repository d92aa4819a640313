import { expect, test } from 'vitest';
import type { Member } from './member.ts';
import { startTrial } from './trial.ts';

const HASHES = 'etcd_mvcc_hash_rev_duration_seconds_count';
const COUNTERS = [
  'etcd_debugging_mvcc_current_revision',
  'etcd_debugging_mvcc_compact_revision',
  'etcd_mvcc_put_total',
  'etcd_mvcc_delete_total',
  'etcd_debugging_lease_granted_total',
  'etcd_debugging_lease_renewed_total',
  'etcd_debugging_lease_revoked_total',
  'etcd_disk_backend_defrag_duration_seconds_count',
  'etcd_mvcc_hash_duration_seconds_count',
  HASHES,
];
const OFTEN = { 'archive-proof-interval': '1s' };

async function readCounters({ metricsUrl }: Member): Promise<Record<string, number>> {
  const metrics = await (await fetch(`${metricsUrl}/metrics`)).text();
  const counters: Record<string, number> = {};

  for (const name of COUNTERS) {
    const line =
      new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics) ?? expect.unreachable(`etcd has no ${name}`);
    counters[name] = Number(line[1]);
  }
  return counters;
}

test('etcd’s counters show only hashes of a small database, which prove a restore', async (context) => {
  const trial = await startTrial(context);
  const before = await readCounters(trial.member);

  const follower = await trial.follow(OFTEN);
  await follower.awaitView('a hash', ({ archive }) => archive.lastProof !== null);

  const after = await readCounters(trial.member);
  expect(after[HASHES]).not.toBe(before[HASHES]);
  expect(after).toEqual({ ...before, [HASHES]: after[HASHES] });

  const { proofs } = await trial.expectRestores(await trial.writeAndArchive(follower));
  expect(proofs.agreeing).toBeGreaterThan(0);
});

test('etcd’s counters show no work at all for a database above 128 MiB', async (context) => {
  const trial = await startTrial(context);
  const { member } = trial;
  for (let index = 0; index < 140; index += 1) {
    await member.client.put(`/large/${index}`).value(Buffer.alloc(2 ** 20, `${index} `));
  }
  // A restart commits the last batch, so that etcd reports the whole size.
  await member.stop('SIGTERM');
  await member.start();
  const before = await readCounters(member);

  const follower = await trial.follow(OFTEN);
  await trial.run('backup now', { scheduler: follower.url });
  await follower.stop();
  follower.start();
  expect(await follower.awaitArchived(await trial.revision())).toMatchObject({ isTooLargeToHash: true });
  expect(await readCounters(member)).toEqual(before);

  // New revisions would make a hash due, and so would a stop.
  const moment = await trial.writeAndArchive(follower);
  const { proofs } = await trial.expectRestores(moment);
  await follower.stop();
  expect(await readCounters(member)).toMatchObject({ [HASHES]: before[HASHES] });
  expect(await trial.revision()).toBe(moment.revision);
  expect(proofs.agreeing).toBe(0);
});
