import { expect, test } from 'vitest';
import { plain } from '../../../src/cli/common/colours.ts';
import { renderStatus } from '../../../src/cli/status/status-table.ts';
import { BY_BOOTSTRAP_RESTORE } from '../../../src/reconcile/recovery/new-recovery.ts';
import { viewWith } from '../../framework/sample-recovery.ts';
import { endAt } from '../places/seen-places.ts';
import { RecoveryWorld } from './recovery-world.ts';

const problem = 'epochs/00000001/fulls/ cannot be read: EACCES';

function withoutItsHost(archiveEnd: RecoveryWorld['archiveEnd']): RecoveryWorld {
  const world = new RecoveryWorld({ size: 1, hasArchive: true });
  world.archiveEnd = archiveEnd;
  world.cutOff('etcd-0');
  world.run(20_000);
  return world;
}

test.for([
  ['the archive', { problem }],
  ['its only backup', { ...endAt(100), restorable: null, unread: { problem, mayHoldLater: true } }],
] as const)('status says that %s cannot be read, also while the host is only unreachable', ([, end]) => {
  const outlook = withoutItsHost(end).last?.outlook ?? null;
  expect(outlook).toMatchObject({ state: 'waiting', choices: [], unread: expect.stringContaining(problem) });
  expect(renderStatus(viewWith({ outlook }), plain).replace(/\s+/g, ' ')).toContain(problem);
});

test('a recovery passes over an unreadable backup, and its report names it', () => {
  const world = withoutItsHost({ ...endAt(100), unread: { problem, mayHoldLater: false } });
  world.approve({ hostsOff: ['host-1'] });
  world.untilEpoch(2);
  expect(JSON.stringify(world.report)).toContain(`Not used: in the archive, ${problem}`);
});

test('--bootstrap=restore asks if an unreadable part may hold later writes', () => {
  const world = withoutItsHost({ ...endAt(100), unread: { problem, mayHoldLater: true } });
  world.approve({ hostsOff: ['host-1'] });
  const { recovery } = world.record;
  world.record = { ...world.record, recovery: recovery && { ...recovery, by: BY_BOOTSTRAP_RESTORE } };
  world.run(60_000);
  expect(world.last?.outlook).toMatchObject({ state: 'asking', message: expect.stringContaining(problem) });
});
