import type { Order, OrderBody } from '../../../src/protocol/orders.ts';
import type { Job } from '../../../src/protocol/recovery/jobs.ts';

export const NEW_TOKEN = 'token-2';
export const READ_LOG: Job = { kind: 'read-log' };
export const BUILD: Job = { kind: 'build', source: { kind: 'disk', addArchive: false }, raiseAbove: null };
export const START_DRAFT: OrderBody = { kind: 'start-draft', args: { token: NEW_TOKEN } };

export const runJob = (job: Job, id: string = job.kind): OrderBody => ({
  kind: 'run-job',
  args: { id, job },
});
export const discard = (what: 'work-files' | 'old-epochs'): OrderBody => ({
  kind: 'discard',
  args: { what },
});

/** For jobs that do not contact the scheduler. Its clock is decades behind the member's. */
export function accessWith(ticket: string): NonNullable<Order['access']> {
  return { schedulerUrl: 'http://scheduler.invalid', ticket, sentAtMs: 0 };
}
