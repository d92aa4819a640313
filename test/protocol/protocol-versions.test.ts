import { expect, test } from 'vitest';
import { PREVIOUS_PROTOCOL_VERSION, PROTOCOL_VERSION } from '../../src/protocol/launch.ts';
import {
  memberStatusSchema,
  NO_MAINTENANCE_RESULTS,
  SUPERVISOR_PHASES,
  toProtocolVersion,
} from '../../src/protocol/member-status.ts';
import { status } from '../framework/fake-master.ts';
import { launch } from '../member/model-member.ts';
import { launchOf1, statusOf1 } from './protocol-1.ts';

test('a scheduler of the previous release can read all statuses', () => {
  for (const phase of SUPERVISOR_PHASES) {
    const sent = toProtocolVersion(status({ phase, busy: 'defragmenting' }), PREVIOUS_PROTOCOL_VERSION);
    expect(statusOf1.parse(sent)).toMatchObject({ protocol: PREVIOUS_PROTOCOL_VERSION, phase });
  }
});

test('the status of a supervisor of the previous release gets defaults for new fields', () => {
  const {
    busy: _,
    needsUser: __,
    differs: ___,
    space: ____,
    program: _____,
    ...oldStatus
  } = status({ protocol: PREVIOUS_PROTOCOL_VERSION });
  expect(memberStatusSchema.parse(oldStatus)).toEqual({
    ...oldStatus,
    busy: null,
    needsUser: null,
    differs: false,
    space: NO_MAINTENANCE_RESULTS,
    program: null,
  });
});

test('a newer reader receives the status unchanged', () => {
  const current = status({ busy: 'defragmenting' });
  expect(toProtocolVersion(current, PROTOCOL_VERSION + 1)).toBe(current);
  expect(memberStatusSchema.safeParse({ ...current, protocol: PROTOCOL_VERSION + 1 }).success).toBe(false);
});

test('a supervisor of the previous release can read the launch', () => {
  expect(launchOf1.parse(launch)).toEqual(launch);
});
