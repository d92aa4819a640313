import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const CRASH_LOOP: RegExp = /(etcd \d+) starts \(resume\).*?\1 exits with SIGKILL.*?\1 exits with SIGKILL/s;
/** The story does not tell whether the agents have kept their IDs. */
const RENUMBERED: readonly RegExp[] = [
  /swap their addresses/,
  /launched again .* its host has another address/,
];

/** One seed for each ailment of `cure-run.ts`. `npm run sim -- --scenario cure` runs many more. */
test.each([
  {
    seed: 6,
    ailment: 'too little memory',
    situation: [/is killed at every start/, CRASH_LOOP, /restart it with .*"memMb":1024/],
  },
  {
    seed: 1,
    ailment: 'an option that makes etcd crash',
    situation: [/is killed at every start/, CRASH_LOOP, /restart it with .*"snapshotCount":5000/],
  },
  {
    seed: 2,
    ailment: 'a bad flag',
    situation: [/restart it with .*"flags"/, CRASH_LOOP, /restart it with (?!.*"flags")/],
  },
  { seed: 3, ailment: 'new addresses', situation: RENUMBERED },
  { seed: 4, ailment: 'new addresses and new agent IDs', situation: RENUMBERED },
  {
    seed: 5,
    ailment: 'a harmful change while a member is down',
    situation: [
      /restart it with .*("memMb":448|"flags").*\n.* exits with SIGKILL/,
      CRASH_LOOP,
      /scenario (the tasks end|etcd crashes a few times) on 10\./,
      /restart it with .*"memMb":512/,
    ],
  },
])('a cluster with $ailment is healed', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'cure' }, situation);
});
