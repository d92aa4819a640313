import type { Clock } from '../../base/ports.ts';
import type { Order } from '../../protocol/orders.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Job } from '../../protocol/recovery/jobs.ts';
import { openTicket, signTicket, type Ticket, ticketClock } from '../../protocol/recovery/ticket.ts';
import { type OrderKey, parsePublicOrderKey } from '../../protocol/signature.ts';
import type { RecoveryPorts } from './recovery-ports.ts';

/** Signs and verifies download tickets with this scheduler's key and clock. */
export interface Tickets {
  issue(
    by: Pick<ClusterRecord, 'cluster' | 'generation'>,
    file: Ticket['file'],
    recipient: string,
  ): NonNullable<Order['access']>;
  /** Throws a `TicketError` if the ticket does not permit the download. */
  open(text: string, wanted: Pick<Ticket, 'cluster' | 'file'>): Ticket;
}

export function createTickets(ports: {
  readonly clock: Clock;
  readonly orderKey: OrderKey;
  readonly recovery: Pick<RecoveryPorts, 'schedulerUrl'>;
}): Tickets {
  const { clock, orderKey } = ports;
  const nowMs = ticketClock(clock);
  const publicKey = parsePublicOrderKey(orderKey.publicKey);
  return {
    issue: ({ cluster, generation }, file, recipient) => {
      const sentAtMs = nowMs();
      const ticket = signTicket({ cluster, generation, file, recipient }, orderKey, sentAtMs);
      return { schedulerUrl: ports.recovery.schedulerUrl, ticket, sentAtMs };
    },
    open: (text, wanted) => openTicket(text, { ...wanted, publicKey, nowMs }),
  };
}

/** Returns the file that a job downloads. The job needs a ticket for this file. */
export function inputOf(job: Job): Ticket['file'] {
  if (job.kind === 'fetch') return job.sha256;
  return job.kind === 'build' && job.source.kind === 'initial-snapshot' ? 'initial-snapshot' : 'archive';
}
