import type { NextStep, StatusLine, Tone } from './phrase.ts';
import { statusLine } from './phrase.ts';

/*
 * How serious each code in the status is, and what to run next. docs/troubleshoot.md explains the codes. A command
 * here never destroys data, because an operator may paste it without reading the message.
 */

/** `SLOT` in the command stands for the member that the code is about. */
type Remedy = readonly [codes: readonly string[], advice: string, command: string];

export const TEST_NOW = { advice: 'To take a full backup and test it:', command: 'backup now' } as const;

const REMEDIES: readonly Remedy[] = [
  [
    ['waits-for-offers', 'no-free-host', 'quota-reached', 'offers-never-fit', 'place-incomplete'],
    'To see why no offer fits:',
    'debug offers',
  ],
  [
    ['host-holds-majority', 'zone-holds-majority'],
    'Add agents elsewhere, and move a member. To choose one:',
    'pod status',
  ],
  [
    ['waits-for-volume', 'agent-draining', 'waits-for-successor'],
    'Bring the agent back, or follow the repair:',
    'plan show recovery',
  ],
  [['forming', 'deploy-paused'], 'To see the deployment:', 'plan show deploy'],
  [['recovery-paused'], 'Nothing is repaired until you resume the plan:', 'plan resume recovery'],
  [['member-paused'], 'To start it again:', 'pod resume SLOT'],
  [['loss-possible'], 'To see which writes were at risk:', 'recovery show'],
  [
    ['old-disk-kept', 'old-data-kept', 'old-disk-unread', 'volume-may-be-needed'],
    'To list the old disks:',
    'recovery list',
  ],
  [['nearly-full', 'no-space', 'history-not-compacted'], 'To see what takes the space:', 'space'],
  [['decision-refused'], 'This is a bug. To collect what a report needs:', 'diagnostics'],
  [['corrupt'], 'To see which members have the alarm:', 'alarm list'],
  [['members-differ'], 'Take a backup before you change anything:', 'backup now'],
  [['no-archive'], 'Start the scheduler with --archive. Then check it:', 'backup status'],
  [['archive-away', 'archive-refused'], 'Repair the storage. Then check it:', 'backup status'],
  [
    ['archive-behind', 'archive-unfollowed', 'archive-format-unknown'],
    'To check the archive:',
    'backup status',
  ],
  [['archive-gap', 'archive-full-old', 'archive-full-unverified'], TEST_NOW.advice, TEST_NOW.command],
  [
    ['archive-verification-failed'],
    'Locate the damage with backup verify --archive. To see the archive’s place and the failed test:',
    'backup status',
  ],
  [
    [
      'update-waits',
      'update-refused',
      'update-failed',
      'waits-for-full',
      'downgrade-enabled',
      'older-supervisor',
      'etcd-defect',
      'etcd-defects',
      'etcd-refused',
      'etcd-untested',
    ],
    'To see what the members run, and what an update waits for:',
    'update status',
  ],
  [
    ['size-waits', 'decommission-waits', 'surplus-kept'],
    'To see the members that are leaving:',
    'plan show decommission',
  ],
  [['tls-waits', 'ca-ending'], 'To see what it waits for:', 'plan show tls'],
  [
    [
      'ca-cannot-sign',
      'renewal-overdue',
      'certificate-ending',
      'certificate-expired',
      'certificate-list-full',
    ],
    'To see the certificates:',
    'tls status',
  ],
];

/** The data or the service is in danger now. */
const GRAVE = [
  'members-differ',
  'corrupt',
  'no-space',
  'state-not-stored',
  'decision-refused',
  'archive-away',
  'archive-refused',
  'archive-verification-failed',
  'archive-full-unverified',
  'archive-format-unknown',
];
/** These pass by themselves. */
const PASSING = [
  'forming',
  'taking-over',
  'waits-for-name',
  'waits-for-successor',
  'old-data-kept',
  'old-disk-unread',
];

export function toneOfCode(code: string): Tone | undefined {
  if (PASSING.includes(code)) return undefined;
  return GRAVE.includes(code) ? 'bad' : 'warning';
}

/** A line for an entry of `blocked` or `warnings`. */
export function codeLine(code: string, slot: string | null, message: string): StatusLine {
  const remedy = REMEDIES.find(([codes]) => codes.includes(code));
  const next = remedy && { advice: remedy[1], command: remedy[2].replace('SLOT', slot ?? '') };
  return {
    ...statusLine(slot, `${code}: ${message}`),
    code,
    tone: toneOfCode(code),
    next: next ?? lookAt(slot),
  };
}

export function lookAt(slot: string | null): NextStep {
  return slot === null
    ? { advice: 'Once you have dealt with the cause, check again:', command: 'status --warnings' }
    : { advice: 'To see its task:', command: `pod status ${slot}` };
}
