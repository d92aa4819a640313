import { test } from 'vitest';
import { expectSituation } from './situation.ts';

const REMOVED: RegExp = /is not needed in a cluster of size 3/;

test.each([
  { seed: 20, event: 'the loss of its record', situation: /the record is lost/ },
  { seed: 16, event: 'the loss of its record and of the power', situation: /the record is lost/ },
  { seed: 12, event: 'a disaster', situation: /with the recovered data/ },
  { seed: 8, event: 'a restore', situation: /with the recovered data/ },
  { seed: 4, event: 'a scale-up', situation: /etcd-0: membership change started/ },
])('a cluster that has shrunk without etcd-0 comes through $event', async ({ seed, situation }) => {
  await expectSituation({ seed, scenario: 'scale-down' }, [REMOVED, situation]);
});
