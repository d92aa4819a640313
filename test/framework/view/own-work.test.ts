import { expect, test } from 'vitest';
import { membersOf } from '../../../src/framework/view/published-members.ts';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import type { MemberView } from '../../../src/reconcile/observation.ts';
import { SmallWorld } from '../../reconcile/small-world.ts';
import { sampleArchive } from '../sample-view.ts';

test('a member that fails its reads is blamed on its disk only if it does no work for the scheduler', () => {
  const world = new SmallWorld(3);
  world.until(() => world.isWhole());
  const [seen, [read, scanned]] = [world.observe(0), world.record.seats as [Seat, Seat]];
  const serving = { isFailing: true, isBlamed: true, isStuck: false };
  const members = [...seen.members].map(([id, { status, ...view }]): [string, MemberView] => [
    id,
    {
      ...view,
      serving,
      status: status && id === scanned.id ? { ...status, probe: null, isPausing: true } : status,
    },
  ]);
  const published = membersOf(world.record, {
    observation: { ...seen, members: new Map(members) },
    decision: world.last,
    archive: sampleArchive({ work: { what: 'reading a full backup', memberUrl: clientUrlOf(read) } }),
  });
  expect(published.map(({ problem }) => problem)).toEqual([
    'etcd does not complete reads while the scheduler is reading a full backup',
    'etcd does not serve while it hashes its database for the scheduler',
    expect.stringContaining('check its disk'),
  ]);
});
