import { createHash } from 'node:crypto';
import { type Message, messageFields } from '../../base/message.ts';
import type { PlanStatus, PublishedPlan } from '../../protocol/api/view.ts';

/** A DC/OS plan consists of phases, and a phase consists of steps. Each phase and step has a status and an ID. */
export type Phase = PublishedPlan['phases'][number];
export type Step = Phase['steps'][number];

export function step(name: string, status: PlanStatus, message: Message): Step {
  return { id: idOf(name), name, status, ...messageFields(message) };
}

export function phaseOf(name: string, strategy: Phase['strategy'], steps: Step[]): Phase {
  return { id: idOf(name), name, status: statusOf(steps), strategy, steps };
}

export function planOf(name: string, strategy: PublishedPlan['strategy'], phases: Phase[]): PublishedPlan {
  return { name, status: statusOf(phases), strategy, phases, errors: [] };
}

/** Derives the status of a plan or phase from the statuses of its children. */
function statusOf(children: readonly { readonly status: PlanStatus }[]): PlanStatus {
  const has = (status: PlanStatus): boolean => children.some((child) => child.status === status);
  if (children.every(({ status }) => status === 'COMPLETE')) return 'COMPLETE';
  if (has('ERROR')) return 'ERROR';
  if (has('WAITING')) return 'WAITING';
  return children.every(({ status }) => status === 'PENDING') ? 'PENDING' : 'IN_PROGRESS';
}

/** Derives a deterministic UUID from a name (RFC 9562, version 8). */
function idOf(name: string): string {
  const hex = createHash('sha256').update(name).digest('hex');
  return [
    hex.slice(0, 8),
    hex.slice(8, 12),
    `8${hex.slice(13, 16)}`,
    `8${hex.slice(17, 20)}`,
    hex.slice(20, 32),
  ].join('-');
}
