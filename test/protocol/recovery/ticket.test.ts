import { sign } from 'node:crypto';
import { expect, test } from 'vitest';
import { openTicket, signTicket, ticketClock } from '../../../src/protocol/recovery/ticket.ts';
import { createOrderKey, openOrder, parsePublicOrderKey } from '../../../src/protocol/signature.ts';

const { key } = createOrderKey();
const grant = { cluster: 'cluster-1', file: 'archive', recipient: 'etcd-1__1', generation: 1 };
const check = { ...grant, publicKey: parsePublicOrderKey(key.publicKey), nowMs: () => 0 };
const ticket = signTicket(grant, key, 0);
const [body = '', signature = ''] = ticket.split('.');

test('a ticket is valid only for its cluster and its file, until it expires', () => {
  const dayMs = 24 * 3_600_000;
  expect(openTicket(ticket, { ...check, nowMs: () => dayMs - 1 })).toMatchObject(grant);
  expect(() => openTicket(ticket, { ...check, nowMs: () => dayMs })).toThrow('expired');
  expect(() => openTicket(ticket, { ...check, cluster: 'cluster-2' })).toThrow('another cluster');
  expect(() => openTicket(ticket, { ...check, file: 'initial-snapshot' })).toThrow('another file');
});

test('a ticket that is missing, altered or signed with another key is rejected', () => {
  for (const text of ['', body, `A${ticket}`, `${ticket}.A`, signTicket(grant, createOrderKey().key, 0)]) {
    expect(() => openTicket(text, check)).toThrow('no ticket signed');
  }
});

test('the signatures of tickets and orders are not interchangeable', () => {
  const likeAnOrder = sign(null, Buffer.from(body), key.privateKey).toString('base64url');
  expect(() => openTicket(`${body}.${likeAnOrder}`, check)).toThrow('no ticket signed');
  expect(openOrder({ order: body, signature }, check.publicKey)).toMatchObject({ problem: 'bad-signature' });
});

test('the ticket clock ignores a jump of the wall clock', () => {
  let [wallMs, monotonicMs] = [5_000, 10];
  const now = ticketClock({ wallMs: () => wallMs, monotonicMs: () => monotonicMs, sleep: async () => {} });
  [wallMs, monotonicMs] = [0, 30];
  expect(now()).toBe(5_020);
});
