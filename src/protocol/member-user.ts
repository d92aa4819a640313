import { createHash } from 'node:crypto';

/** As the value of `--user`, this stands for an ID that only the cluster's members have, and no account. */
export const OWN_USER = 'own';
/** Most services of DC/OS run as this user, so it must have no key (rule D3). */
export const SHARED_USER = 'nobody';

/** The account as which Mesos starts the user's tasks. Only root can take an ID that has none. */
export const accountOf = (user: string): string => (user === OWN_USER ? 'root' : user);

/** Above what useradd, systemd, SSSD and FreeIPA hand out, and below 2³¹, which some programs take for negative. */
const OWN_IDS = { first: 2_010_000_000, count: 100_000_000 };

/** The files on the members' volumes belong to this ID, so it must be the same in every release. */
export function ownIdOf(cluster: string): number {
  return OWN_IDS.first + (createHash('sha256').update(cluster).digest().readUInt32BE() % OWN_IDS.count);
}
