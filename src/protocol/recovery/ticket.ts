import { type KeyObject, sign, verify } from 'node:crypto';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { OrderKey } from '../signature.ts';
import { sha256Text } from './jobs.ts';

/*
 * A ticket permits downloads of one file during a recovery. The times in a ticket come from the signing scheduler's
 * clock. They are never compared with another host's wall clock, so clock skew cannot block a recovery.
 */

/** The request header that carries a ticket. Tickets are not put in URLs, because URLs end up in logs. */
export const TICKET_HEADER = 'etcd-mesos-ticket';
/** How long a ticket for a data file is valid for new requests. */
export const TICKET_LIFETIME_MS = 3_600_000;
/**
 * A `build` job reads up to a day's log segments with one ticket, which can take hours. The scheduler accepts such a
 * ticket only while the recovery and the member's task are running.
 */
const SOURCE_TICKET_LIFETIME_MS = 24 * TICKET_LIFETIME_MS;

/** Prefixed to the signed bytes, so that a ticket's signature is never valid for an order (JSON), or vice versa. */
const SIGNED_PREFIX = 'etcd-mesos ticket 1\n';

const ticketSchema = z.object({
  cluster: z.string().min(1),
  /** `archive`, `initial-snapshot`, or the SHA-256 of a data file. */
  file: z.union([z.enum(['archive', 'initial-snapshot']), sha256Text]),
  /** The task ID of a member, or `scheduler`. */
  recipient: z.string().min(1),
  /** The generation of the scheduler that signed the ticket. The times below come from that scheduler's clock. */
  generation: z.number().int().min(1),
  issuedAtMs: z.number(),
  expiresAtMs: z.number(),
});
export type Ticket = z.infer<typeof ticketSchema>;
export type TicketGrant = Omit<Ticket, 'issuedAtMs' | 'expiresAtMs'>;

/** A ticket was rejected. */
export class TicketError extends CodedError<'invalid' | 'expired'> {}

/** Returns a time source that starts at `startMs` and is not affected by jumps of the wall clock. */
export function ticketClock(clock: Clock, startMs: number = clock.wallMs()): () => number {
  const offsetMs = startMs - clock.monotonicMs();
  return () => Math.round(offsetMs + clock.monotonicMs());
}

/** @param nowMs the time of the scheduler's {@link ticketClock} */
export function signTicket(grant: TicketGrant, key: OrderKey, nowMs: number): string {
  const isSource = grant.file === 'archive' || grant.file === 'initial-snapshot';
  const expiresAtMs = nowMs + (isSource ? SOURCE_TICKET_LIFETIME_MS : TICKET_LIFETIME_MS);
  const ticket = ticketSchema.parse({ ...grant, issuedAtMs: nowMs, expiresAtMs });
  const body = Buffer.from(JSON.stringify(ticket)).toString('base64url');
  return `${body}.${sign(null, Buffer.from(SIGNED_PREFIX + body), key.privateKey).toString('base64url')}`;
}

export interface TicketCheck extends Pick<Ticket, 'cluster' | 'file'> {
  readonly publicKey: KeyObject;
  /** Returns the current time on the signing scheduler's clock. Called only if the ticket is otherwise valid. */
  readonly nowMs: (ticket: Ticket) => number;
}

/** Verifies that a ticket permits a download of the given file. Throws a {@link TicketError} if it does not. */
export function openTicket(text: string, check: TicketCheck): Ticket {
  const [, body = '', signature = ''] = /^([\w-]+)\.([\w-]+)$/.exec(text) ?? [];
  if (
    !verify(null, Buffer.from(SIGNED_PREFIX + body), check.publicKey, Buffer.from(signature, 'base64url'))
  ) {
    throw new TicketError('invalid', 'the request has no ticket signed by this cluster’s schedulers');
  }
  const ticket = ticketSchema.safeParse(jsonOf(Buffer.from(body, 'base64url').toString())).data;
  if (ticket === undefined) throw new TicketError('invalid', 'the ticket is malformed');
  for (const field of ['cluster', 'file'] as const) {
    if (ticket[field] !== check[field]) {
      throw new TicketError('invalid', `the ticket is for another ${field} (${ticket[field]})`);
    }
  }
  if (check.nowMs(ticket) >= ticket.expiresAtMs) throw new TicketError('expired', 'the ticket has expired');
  return ticket;
}
