import * as z from 'zod';
import type { StoredMember } from '../../backup/backend/backend.ts';
import { peerUrlsIn } from '../../backup/recovery/raft-snapshot.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import { jsonOf } from '../../base/body.ts';
import { quote } from '../../base/shell-quote.ts';

const memberSchema = z.object({
  name: z.string().default(''),
  peerURLs: z.array(z.string()),
  isLearner: z.boolean().default(false),
});

/**
 * Throws if the only member of a new cluster was one of several. The same command on each of their hosts would found
 * as many clusters, which take writes without knowing of each other.
 */
export function assertWasAlone(peerUrls: string, stored: readonly StoredMember[]): void {
  const members = stored.flatMap(({ description }) => memberSchema.safeParse(jsonOf(description)).data ?? []);
  const voters = members.filter(({ isLearner }) => !isLearner);

  const own = peerUrlsIn(peerUrls);
  const wasVoter = voters.some(({ peerURLs }) => peerURLs.some((url) => own.includes(url)));
  if (!wasVoter || voters.length === 1) return;

  const all = voters.flatMap(({ name, peerURLs }) => peerURLs.map((url) => `${name}=${url}`)).toSorted();
  throw new RestoreError(
    'bad-output',
    `--initial-cluster lists only this member, but the backup is of a cluster of ${voters.length}. Each host would found a cluster of its own`,
    {
      hint:
        'For a cluster of only this member, leave --initial-cluster out. Otherwise pass this on every host:\n' +
        `  --initial-cluster ${quote(all.join())}`,
    },
  );
}
