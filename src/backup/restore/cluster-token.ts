import { createHash } from 'node:crypto';
import { openBackend } from '../backend/backend.ts';
import { hasUnknownFormat } from '../backend/backend-error.ts';
import type { RestoredSnapshot } from './restore-options.ts';

/**
 * Makes a cluster token that is equal on two hosts only if they have restored the same data. etcd derives the cluster ID
 * from the token, so members with different data cannot form one cluster (rule F8). Hosts may run different releases, so
 * this formula must stay.
 */
export async function deriveClusterToken(restored: RestoredSnapshot): Promise<string> {
  const { archiveId, epoch, revision, headRevision } = restored.report;
  const facts = [archiveId, epoch, revision, headRevision, await identifyUsers(restored)];

  const hash = createHash('sha256').update(facts.join('\n')).digest('hex');
  return `restored-${revision}-${hash.slice(0, 16)}`;
}

/** Users and roles change without a new revision. etcd does not count it as a change when authentication is enabled. */
async function identifyUsers({ file, report }: RestoredSnapshot): Promise<string> {
  try {
    const { authRevision, isAuthEnabled } = await openBackend(file);
    return `${authRevision} ${isAuthEnabled}`;
  } catch (error) {
    if (!hasUnknownFormat(error)) throw error;
    return report.full.name;
  }
}
