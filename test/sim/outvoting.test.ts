import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const MARKED: RegExp = /mark its volume as outvoted/;
const DISCARDED: readonly RegExp[] = [/"discard-disk".*: done/, /is destroyed/];

test('a member that has received a damaged leader’s snapshot helps to outvote nobody', async () => {
  await expectSituation({ seed: 14, scenario: 'outvoting' }, [
    /drops the entries/,
    /checkInitialHashKV failed/,
  ]);
});

test.each([
  { seed: 8, event: 'its member was the only intact one', situation: [/drops the entries/, MARKED] },
  { seed: 9, event: 'the record is lost', situation: [MARKED, /the record is lost/, ...DISCARDED] },
  {
    seed: 10,
    event: 'its host misses the adoption',
    situation: [/the record is lost/, /the power returns/, ...DISCARDED],
  },
  {
    seed: 11,
    event: 'the cluster is recovered',
    situation: [MARKED, /with the recovered data/, ...DISCARDED],
  },
  {
    seed: 12,
    event: 'its successor needs the same agent',
    situation: [/on 3 hosts/, /starts \(join\)/, ...DISCARDED],
  },
  { seed: 13, event: 'no disk has room for its successor', situation: [...DISCARDED, /starts \(join\)/] },
])('an outvoted volume stays until it is discarded, even if $event', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'outvoting' }, situation);
});
