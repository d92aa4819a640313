import { expect, test } from 'vitest';
import { explain } from '../report.ts';
import { runSeed } from '../run-seed.ts';
import { DISASTER_NAMES, type ScenarioName } from '../scenario-names.ts';
import { expectSituation } from '../situation.ts';

async function hashOfPassingRun(scenario: ScenarioName, seed: number): Promise<string> {
  const report = await runSeed({ seed, scenario, storage: 'persistent', mutant: null });
  expect(report.failure, explain(report)).toBeNull();
  return report.hash;
}

test.for(DISASTER_NAMES)('the disaster %s ends as expected', async (name) => {
  await hashOfPassingRun(name, 1);
});

test('the same seed produces the same disaster', async () => {
  expect(await hashOfPassingRun('disasters', 1)).toBe(await hashOfPassingRun('disasters', 1));
});

test('a recovery ends although every host is lost again after its repair', async () => {
  await expectSituation({ scenario: 'disasters', disaster: 'everything-lost', seed: 881_901_500 }, [
    /the hosts and the network are repaired/,
    /majority lost again/,
    /reads: The recovery waits for an agent with room/,
    /the hosts and the network are repaired/,
    /the recovery from a lost quorum has finished/,
  ]);
});

test('a volume that a scale-down has kept is a source when the last member is lost', async () => {
  await expectSituation({ scenario: 'disasters', disaster: 'corrupt-transfer', seed: 5_100_060 }, [
    /from 5 to 1 members/,
    /etcd-1: leaves .* is not needed in a cluster of size 1/,
    /the disks of \S+ are lost/,
    /recovering from the disk of etcd-[1-4] .* which holds epoch 1/,
  ]);
});

test('a member that only seemed dead does not keep a dead one from being replaced', async () => {
  await expectSituation({ scenario: 'disasters', disaster: 'agents-wiped', seed: 6_100_079 }, [
    /their agents lose their state, but the members keep running/,
    /host lost \(10\.0\.0\.1,/,
    /etcd-1: membership change started: remove its member/,
    /etcd-1: membership change cancelled/,
    /etcd-0: membership change started: replace its member/,
  ]);
});

test('a member that a scale-down was removing is not awaited once its agent is gone', async () => {
  const { story } = await expectSituation(
    { scenario: 'disasters', disaster: 'hosts-rebuilt', seed: 7_200_470 },
    [
      /etcd-1: membership change started: remove its member etcd-1 is not needed/,
      /etcd-1: its task is reported as lost .*agent-2\.example removed/,
      /starting epoch 2/,
      /etcd-1: membership change finished etcd-1 is not needed/,
    ],
  );
  // A scheduler that awaits the member recovers too, but only after the operator has vouched for its host.
  expect(story.filter((line) => line.includes('agent-2.example counts as switched off'))).toEqual([]);
});

// Stopped members tell no member list, and two disks from before a finished scale-up would form a second cluster.
test('two members that are left of an unfinished scale-up serve again once the advice is followed', async () => {
  const { story } = await expectSituation(
    { scenario: 'disasters', disaster: 'unused-data-adopted', seed: 31_577_188 },
    [
      /resizing the cluster from 3 to 5 members/,
      /the disks of \S+ \S+ \S+ are lost/,
      /the record is lost while the survivor’s task is not running/,
      /found 2 seats of cluster/,
      /to restart it with --cluster-size 3/,
      /starts \(resume\)/,
      /cluster is healthy/,
    ],
  );
  const adopted = story.slice(story.findIndex((line) => line.includes('found 2 seats')));
  expect(adopted.find((line) => /starts \(resume\)|--cluster-size 3/.test(line))).toContain(
    '--cluster-size 3',
  );
});

test('a site that was only cut off gets its backups going again', async () => {
  await expectSituation({ scenario: 'second-site', seed: 4 }, [
    /a second site has restored from both places/,
    /the scheduler restarts with empty places/,
    /is archiving to the archive/,
    /the site is lost/,
    /restoring cluster \S+ from epoch \d+ in the archive/,
  ]);
});

test('a site that returns leaves the other site’s catalogue alone, although it can still open the copy', async () => {
  await expectSituation({ scenario: 'second-site', seed: 647_255_873 }, [
    /a second site has restored from both places/,
    /the second backup location has been taken over/,
  ]);
});

test('while the archive is away, a replaced scheduler wakes up, and two recoveries read the copy', async () => {
  const { story } = await expectSituation({ scenario: 'archive-away-twice', seed: 1 }, [
    /is paused/,
    /straight to the second backup location/,
    /is resumed/,
  ]);
  expect(story.filter((line) => /starting epoch.*second backup location was read/.test(line))).toHaveLength(
    2,
  );
});

test.for([
  { seed: 1, store: 'hangs' },
  { seed: 2, store: 'refuses' },
])('a quorum that is lost while the store $store is not shown as healthy', async ({ seed, store }) => {
  const { faults } = await expectSituation({ scenario: 'store-fails', seed }, [
    /scenario store (hangs|refuses)/,
    /the disks of .* are lost/,
    /the store works again/,
    /cluster is quorum-lost/,
  ]);
  expect(faults).toContain(`store ${store}`);
});
