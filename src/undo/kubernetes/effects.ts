import type { Fields } from './fields.ts';
import type { ObjectKey } from './keys.ts';
import { readFrom } from './objects.ts';
import { SERVICES, STATEFUL_SETS } from './types.ts';

/** What an object sets off outside etcd when it comes back. */
export type Effect = 'runs' | 'loadBalancer';

/** The controller starts no further pod of a Job that has one of these conditions. */
export const JOB_ENDS: ReadonlySet<string> = new Set([
  'Complete',
  'Failed',
  'SuccessCriteriaMet',
  'FailureTarget',
]);
export const POD_ENDS: ReadonlySet<string> = new Set(['Succeeded', 'Failed']);

const EFFECTS: ReadonlyMap<string, (stored: Fields) => Effect | null> = new Map(
  Object.entries({
    jobs: (job: Fields) =>
      job.isTrue('spec.suspend') || job.each('status.conditions').some(endsJob) ? null : 'runs',
    cronjobs: (cronJob: Fields) => (cronJob.isTrue('spec.suspend') ? null : 'runs'),
    pods: (pod: Fields) => (POD_ENDS.has(pod.texts('status.phase')[0] ?? '') ? null : 'runs'),
    [SERVICES]: (service: Fields) =>
      service.texts('spec.type').includes('LoadBalancer') ? 'loadBalancer' : null,
  }),
);

/** A value that cannot be read has no fields, so its Job or pod counts as unfinished. */
export function findEffect({ resource }: ObjectKey, value: Buffer): Effect | null {
  const read = EFFECTS.get(resource);
  return read === undefined ? null : readFrom(value, read);
}

export function findClaimNames({ resource }: ObjectKey, value: Buffer): readonly string[] {
  if (resource !== 'pods') return [];

  return readFrom(value, (pod) => pod.texts('spec.volumes.persistentVolumeClaim.claimName')) ?? [];
}

export function findTemplateSum({ resource }: ObjectKey, value: Buffer): number | null {
  if (resource !== STATEFUL_SETS) return null;
  return readFrom(value, (set) => set.each('spec.template')[0]?.checksum(0) ?? null);
}

function endsJob(condition: Fields): boolean {
  return (
    condition.texts('status').includes('True') && condition.texts('type').some((type) => JOB_ENDS.has(type))
  );
}
