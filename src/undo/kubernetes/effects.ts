import type { Fields } from './fields.ts';
import type { KubeObject } from './objects.ts';
import { SERVICES } from './types.ts';

/** What an object sets off outside etcd when it comes back. */
export type Effect = 'runs' | 'loadBalancer';

/** The controller starts no further pod of a Job that has one of these conditions. */
const JOB_ENDS = new Set(['Complete', 'Failed', 'SuccessCriteriaMet', 'FailureTarget']);
const POD_ENDS = new Set(['Succeeded', 'Failed']);

/** A value that cannot be read has no fields, so its Job or pod counts as unfinished. */
export function findEffect({ resource }: KubeObject, stored: Fields): Effect | null {
  switch (resource) {
    case 'jobs':
      return stored.isTrue('spec:2.suspend:10') || stored.each('status:3.conditions:1').some(endsJob)
        ? null
        : 'runs';
    case 'cronjobs':
      return stored.isTrue('spec:2.suspend:4') ? null : 'runs';
    case 'pods':
      return stored.texts('status:3.phase:1').some((phase) => POD_ENDS.has(phase)) ? null : 'runs';
    case SERVICES:
      return stored.texts('spec:2.type:4').includes('LoadBalancer') ? 'loadBalancer' : null;
    default:
      return null;
  }
}

function endsJob(condition: Fields): boolean {
  return (
    condition.texts('status:2').includes('True') &&
    condition.texts('type:1').some((type) => JOB_ENDS.has(type))
  );
}
