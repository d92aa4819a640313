import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { plain } from '../../src/cli/common/colours.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { RecoveryOutlook } from '../../src/protocol/recovery/outlook.ts';
import { OUTLOOK, viewWith } from '../framework/sample-recovery.ts';

function screenOf(outlook: Partial<RecoveryOutlook>, changes: Partial<PublishedView> = {}): string {
  return renderStatus({ ...viewWith({ outlook: { ...OUTLOOK, ...outlook } }), ...changes }, plain);
}

/** The words that a shell makes of the command at the end of the screen. */
function commandOf(screen: string): readonly string[] {
  const command = screen.slice(screen.lastIndexOf('\netcd-mesos ') + 1);
  return execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' })
    .trimEnd()
    .split('\n');
}

test('status says what the scheduler sees, and ends with the next command', async () => {
  await expect(screenOf({})).toMatchFileSnapshot('golden/status-outage.txt');
});

test('seven members with long names and many problems fit the screen, and the command is whole', () => {
  const hosts = Array.from({ length: 7 }, (_, at) => `ip-10-0-${at}-122.us-west-2.compute.internal'$HOME`);
  const members = hosts.map((hostname, at) => ({
    slot: `etcd-${at}`,
    hostname,
    agentId: `S${at}`,
    fate: 'unreachable' as const,
    evidence: `reason ${at} `.repeat(12),
  }));
  const blocked = members.map(({ slot, evidence }) => ({
    code: 'waits-for-offers',
    slot,
    message: evidence,
  }));
  const screen = screenOf({ members }, { blocked });
  expect(screen.split('\n').length).toBeLessThanOrEqual(24);
  expect(screen).not.toMatch(/.{81}/);
  expect(commandOf(screen)).toEqual([
    'etcd-mesos',
    'recover',
    ...hosts.flatMap((host) => ['--host-off', host]),
  ]);
});

test.for<[string, Partial<RecoveryOutlook>, string]>([
  ['approval is needed', { state: 'asking', members: OUTLOOK.members.slice(0, 1) }, 'recover'],
  ['a recovery is running', { state: 'recovering' }, 'plan show recovery'],
  ['the scheduler would refuse a recovery', { mayRecover: false }, 'status --direct'],
  ['the archive is being read', { choices: [], isReadingArchive: true }, 'recover --host-off agent-1'],
  ['there is no data to recover', { choices: [] }, 'status --direct'],
])('if %s, the next command is one that works', ([, outlook, command]) => {
  expect(commandOf(screenOf(outlook, { archive: null })).join(' ')).toMatch(
    new RegExp(`^etcd-mesos ${command}( --master \\S+)?$`),
  );
});

test.for<[Partial<RecoveryOutlook>, string]>([
  [{ state: 'recovering', needsAgent: true }, 'add an agent or bring a host back'],
  [
    { mayRecover: false, members: OUTLOOK.members.slice(1).map((member) => ({ ...member, isOrphan: true })) },
    'etcd runs on agent-1 without a supervisor',
  ],
])('status says what only an operator can do: %$', ([outlook, advice]) => {
  expect(screenOf(outlook).replaceAll('\n', ' ')).toContain(advice);
});

test('status says if dead hosts are never recovered automatically', () => {
  expect(renderStatus(viewWith({ whyNeverAutomatic: 'a reason' }), plain)).toMatch(
    /never recovered.*a reason/,
  );
});
