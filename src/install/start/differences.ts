import path from 'node:path';
import { describeChange } from './changes.ts';
import type { Difference } from './platform.ts';

/** A scheduler reads this file for each request, so it needs no restart for it. */
export const LIVE_FILE_OPTION = 'api-roles-file';

/** @param file `undefined` for an option that is not set */
export function hasChangedFile(differences: readonly Difference[], file: string | undefined): boolean {
  if (file === undefined) return false;
  return differences.some((one) => one.kind === 'file' && path.normalize(one.name) === path.normalize(file));
}

/** Has no secret. A difference that both the platform and the schedulers show is named once. */
export function describeDifferences(differences: readonly Difference[]): readonly string[] {
  return [...new Set(differences.map(describeDifference))];
}

function describeDifference(difference: Difference): string {
  switch (difference.kind) {
    case 'value':
      return describeChange(difference);
    case 'file':
      return `${difference.name} has changed`;
    case 'token':
      return `a token of ${difference.name} with the role ${difference.role} is ${difference.change}`;
    case 'user':
      return `its user is now ${difference.user}`;
    case 'build':
      return `etcd-mesos: ${difference.before} → ${difference.after}`;
    case 'unit':
      return 'its unit has changed';
    case 'interrupted':
      return 'an earlier start was interrupted';
    case 'stopped':
      return 'it does not run';
    case 'failed':
      return 'it has failed';
    case 'uninstalled':
      return 'its cluster is uninstalled, and another one is created';
    case 'living-writer':
      return 'it has seen a living writer';
  }
}
