import { expect, test } from 'vitest';
import { loopbackWarningsOf } from '../../../src/framework/view/host-warnings.ts';
import { sampleMember } from '../sample-view.ts';

const REMOTE = { scheduler: 'http://10.0.0.8:23400', master: 'http://10.0.0.9:5050' };
const LOCAL_MASTER = { ...REMOTE, master: 'http://127.0.0.1:5050' };

function messagesFor(hosts: readonly string[], urls: typeof REMOTE, healthy = false): readonly string[] {
  const members = hosts.map((host, index) => sampleMember(index, { host, healthy }));
  return loopbackWarningsOf(members, urls).map(({ message }) => message);
}

test('an agent with a loopback address is named if another member or the master is elsewhere', () => {
  const named = (host: string) => [
    expect.stringContaining(`node-0.example has the loopback address ${host}`),
  ];
  expect(messagesFor(['127.0.1.1', '10.0.0.2'], LOCAL_MASTER)).toEqual(named('127.0.1.1'));
  expect(messagesFor(['::1'], REMOTE)).toEqual(named('::1'));
});

test('a scheduler with a loopback address is named if a member is elsewhere', () => {
  const urls = { ...REMOTE, scheduler: 'http://127.0.1.1:23400' };
  expect(messagesFor(['10.0.0.1'], urls)).toEqual([expect.stringContaining('Set --hostname')]);
});

test('loopback addresses are fine on one machine, or if all members are healthy', () => {
  expect(messagesFor(['127.0.1.1', '127.0.0.1'], LOCAL_MASTER)).toEqual([]);
  expect(messagesFor(['127.0.1.1', '10.0.0.2'], REMOTE, true)).toEqual([]);
  expect(messagesFor(['10.0.0.1', 'fd00::2'], REMOTE)).toEqual([]);
});
