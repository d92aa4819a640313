import { excerpt } from '../../base/printable-text.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Loss } from '../losses.ts';
import { type DraftSeat, freshStatus, type Pass } from '../pass.ts';
import { whyHostFails } from './failing-launches.ts';
import { type Membership, memberOf } from './membership.ts';

/*
 * A learner that receives nothing is given up for another agent (rule H14). That throws nothing away. One that has any
 * part of a snapshot or of the log is kept, however slow it is, because the next one would have to copy the same data.
 */

/** The first bytes arrive within a few seconds, whatever the size of the database. */
const EMPTY_MS_MAX = 60_000;
/** A supervisor looks every five seconds, and one look must not decide. */
const EMPTY_MS_MIN = 20_000;
const EMPTY_MS_REPORTED = 10_000;

/** Whether the learner's own supervisor finds nothing on its volume, although a quorum is there to fill it (E8). */
export function isEmptyLearner(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const status = freshStatus(pass, seat);
  if (membership === null || status?.isEmpty !== true || status.probe !== null) return false;

  const isTrying = status.phase === 'running' || status.phase === 'backing-off';
  return isTrying && memberOf(membership, seat)?.isLearner === true;
}

export function lossOfEmptyLearner(pass: Pass, membership: Membership | null, seat: DraftSeat): Loss | null {
  if (!isEmptyLearner(pass, membership, seat)) return null;
  if (seat.absentMs < emptyTimeoutMs(pass) && whyHostFails(pass, seat) === null) return null;
  return { cause: 'never-launched', message: describeEmptyLearner(pass, seat) };
}

/** Says what the learner lacks and what will follow, or returns `null` if that is not worth a report. */
export function explainEmptyLearner(pass: Pass, membership: Membership, seat: DraftSeat): string | null {
  if (seat.absentMs < EMPTY_MS_REPORTED || !isEmptyLearner(pass, membership, seat)) return null;

  const leftS = Math.ceil((emptyTimeoutMs(pass) - seat.absentMs) / 1000);
  return `${describeEmptyLearner(pass, seat)}; it is given up within ${leftS} s`;
}

/** Whether the seat was given up before its member had served, so that it has never held a voter (rule E4). */
export function hasNeverServed({ lost }: Pick<Seat, 'lost'>): boolean {
  return lost?.cause === 'never-launched';
}

export function peerPortOf({ host, ports }: Seat): string {
  return `peer port ${ports.peer} at ${host}`;
}

function emptyTimeoutMs({ spec }: Pass): number {
  return Math.min(EMPTY_MS_MAX, Math.max(EMPTY_MS_MIN, spec.launchTimeoutMs));
}

function describeEmptyLearner(pass: Pass, seat: DraftSeat): string {
  const seconds = Math.round(seat.absentMs / 1000);
  const what = `the learner on ${seat.hostname} has received nothing for ${seconds} s`;
  const needs = `the other members must reach its ${peerPortOf(seat)}, and it must reach theirs`;
  const problem = freshStatus(pass, seat)?.problem ?? null;
  return problem === null ? `${what}: ${needs}` : `${what} (${excerpt(problem)}): ${needs}`;
}
