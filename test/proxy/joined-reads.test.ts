import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { joinRead } from '../../src/proxy/gateway/joined-reads.ts';

function connection(): { received: Buffer[]; receive: (bytes: Uint8Array) => void } {
  const received: Buffer[] = [];
  return { received, receive: (bytes) => void received.push(Buffer.from(bytes)) };
}

test('records are passed on together in the same turn, and only to their own connection', async () => {
  const one = connection();
  const other = connection();
  const record = Buffer.alloc(1);
  joinRead(one.receive, record.fill('a'));
  joinRead(one.receive, record.fill('b'));
  joinRead(other.receive, record.fill('x'));
  joinRead(one.receive, record.fill('c'));
  await setImmediate();
  expect(one.received.map(String)).toEqual(['ab', 'c']);
  expect(other.received.map(String)).toEqual(['x']);
});

test('more records than the buffer holds arrive whole and in order', async () => {
  const { received, receive } = connection();
  const records = Array.from({ length: 100 }, () => randomBytes(16_000));
  for (const record of records) joinRead(receive, record);
  await setImmediate();
  expect(Buffer.concat(received).equals(Buffer.concat(records))).toBe(true);
});
