import { withDeadline } from '../../base/deadline.ts';
import { withTls } from '../../base/http-address.ts';
import type { Clock } from '../../base/ports.ts';
import { knowsLeader } from '../members/member-report.ts';
import type { MemberTable } from '../members/member-table.ts';
import { latestReport, servesTls } from '../members/routing.ts';
import type { Accepts, Identity } from './certificate-keeper.ts';

export interface ProofPorts {
  readonly clock: Clock;
  /** Resolves if the etcd at this URL and the identity accept each other. */
  readonly greet: (url: string, identity: Identity, signal: AbortSignal) => Promise<void>;
}

const GREETING_MS_MAX = 3_000;

/** Lets the members confirm what a scheduler says about them. */
export function proofByMembers({ clock, greet }: ProofPorts, table: Pick<MemberTable, 'routing'>): Accepts {
  return async (identity, signal) => {
    const { members } = table.routing();
    if (identity === null) {
      const reports = members.flatMap((member) => latestReport(member) ?? []);
      return reports.some(knowsLeader) && !members.some(servesTls);
    }
    const greetings = members.map(({ address }) =>
      withDeadline(clock, GREETING_MS_MAX, signal, (within) =>
        greet(withTls(address.client), identity, within),
      ),
    );
    return await Promise.any(greetings).then(
      () => true,
      () => false,
    );
  };
}
