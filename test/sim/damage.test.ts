import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const DAMAGED: RegExp = /has a wrong value|lacks its last write/;
const REFUSED: RegExp = /checkInitialHashKV failed/;

/** One seed for each discovery of `damage-run.ts`. `npm run sim -- --scenario damage` runs many more. */
test.each([
  {
    seed: 6,
    discovery: 'an intact member restarts',
    situation: [/on (\S+) has a wrong value\n.* etcd is killed on (?!\1\n)\S+\n/, REFUSED],
  },
  {
    seed: 7,
    discovery: 'the damaged member restarts',
    situation: [/on (\S+) has a wrong value\n.* etcd is killed on \1\n/, REFUSED],
  },
  {
    seed: 20,
    discovery: 'a majority restarts',
    situation: [/scenario 3 members/, DAMAGED, /etcd is killed on \S+, \S+/, REFUSED],
  },
  {
    seed: 3,
    discovery: 'the alarm is raised',
    situation: [DAMAGED, /the alarm CORRUPT is raised for 10\./, /members differ/],
  },
  {
    seed: 4,
    discovery: 'a host is lost after the comparison',
    situation: [DAMAGED, /order=hash-kv outcome=done/, /the disks of \S+ are lost/],
  },
  {
    seed: 11,
    discovery: 'a host is lost before the comparison',
    situation: [/has a wrong value\n.* the disks of \S+ are lost/, /starts \(join\)/, /members differ/],
  },
  {
    seed: 74_838_183,
    discovery: 'the alarm is raised, and the successor lies beside the outvoted volume',
    situation: [/on (\S+) has a wrong value[\s\S]*add a learner at http:\/\/\1:/, /its volume is kept/],
  },
  {
    seed: 8069,
    discovery: 'an intact member is still refused when the operator decides',
    situation: [
      /members differ etcd-0, etcd-3 have/,
      /etcd-4: stop etcd it has not been shown to be right/,
      /new members will be filled from (?!etcd-4)/,
      /etcd-4: start etcd \(resume, unchecked\)/,
    ],
  },
  {
    seed: 20_425,
    discovery: 'the scheduler restarts after the refused member is condemned',
    situation: [
      /the leader on 10\.0\.0\.1 lacks its last write/,
      /member 3 .*checkInitialHashKV failed/,
      /etcd-2: stop etcd its data is wrong/,
      /scheduler 1 is killed while the data is in doubt/,
      // The damaged leader is found only after the restart, and no learner has copied it by then.
      /scheduler 2 etcd-0: placed on .* its data differs/,
      /etcd-2 is joining as a learner/,
    ],
  },
  {
    seed: 32_093,
    skippedDraws: 1,
    discovery: 'a new member is condemned while the next is being added',
    situation: [
      /etcd-1 has caught up with the leader/,
      /etcd-2: membership change started/,
      /etcd-1: placed on .* its data differs/,
      // The order was on its way, so the change stays open until it is answered, and ends before the promotion.
      /add a learner at \S+ etcd-2:/,
      /etcd-2: membership change finished/,
      /etcd-2: membership change started: add a member an existing learner/,
    ],
  },
  {
    seed: 32_669,
    skippedDraws: 1,
    discovery: 'the quorum is lost before a learner is filled',
    situation: [
      /starts \(join\)/,
      /cluster is quorum-lost/,
      /stop etcd a damaged member may become the leader, and fill it/,
      /hand over the leadership .* the leader’s data is in doubt/,
      /has caught up with the leader/,
    ],
  },
  {
    seed: 35_861,
    discovery: 'etcd refuses to start a learner beside a damaged voter',
    situation: [
      /etcd 4 starts \(join\)/,
      /new members will be filled from/,
      /member 4 .*checkInitialHashKV failed/,
      /etcd-1: start etcd \(resume, unchecked\)/,
      /etcd-1 has caught up with the leader/,
    ],
  },
  {
    seed: 32_873,
    discovery: 'a learner was filled from a leader that lacks a write',
    situation: [
      /the leader on \S+ lacks its last write/,
      /starts \(join\)/,
      /hand over the leadership .* the leader’s data is in doubt/,
      /done replacing the learner of \S+ on \S+ which is not a voter yet/,
    ],
  },
])('only damaged members are replaced if $discovery', async ({ seed, skippedDraws, situation }) => {
  await expectSituation({ seed, skippedDraws, scenario: 'damage' }, situation);
});

test('a damaged member that boots first after a power cut does not keep the intact ones down', async () => {
  await expectSituation({ seed: 133_372, scenario: 'faults' }, [
    /the data of 10\.0\.0\.1 is damaged/,
    /the power fails/,
    /etcd-1: start etcd \(resume, unchecked\)/,
    /etcd-0: its reservation on \S+ was abandoned its data differs/,
  ]);
});
