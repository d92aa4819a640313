import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { formatBytes } from '../../base/quantities.ts';
import { type ClusterUsers, withUser } from '../../framework/adoption/cluster-user.ts';
import { findOurs, firstUserIn, recordedSeat } from '../../framework/adoption/found-seats.ts';
import { agentOffersOf } from '../../framework/placement/agent-offers.ts';
import type { Match } from '../../framework/placement/match-offers.ts';
import { atLeast, largestAmount } from '../../framework/placement/resources.ts';
import type { Offer } from '../../mesos/wire.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { OWN_USER } from '../../protocol/member-user.ts';
import { formatSize } from '../../protocol/options/option-kinds.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { type ClusterRecord, isUninstalling } from '../../protocol/record/cluster-record.ts';
import type { Target } from '../../protocol/record/open-changes.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { isLowered, objectionToQuota } from '../../reconcile/updates/quotas.ts';
import { differenceOf, targetOf } from '../../reconcile/updates/update-target.ts';
import { optionsOn } from '../../reconcile/versions/seat-options.ts';
import { createSchedulerClient, SchedulerClientError } from '../../runtime/http/scheduler-client.ts';
import { schedulerUrlOf } from '../setup/command-defaults.ts';
import { type Judged, judged } from './check-line.ts';
import type { SeenMesos } from './check-master.ts';
import { describeRejections, offersOf, placeSlots } from './check-room.ts';
import { askSupervisors, isRescue, objectToOlderMembers } from './older-members.ts';

/* Judges the way from the cluster of today to the options (rule H13). */

/** What has been observed. Either is `null` if it cannot be read from here, and that has its own line. */
export interface Installed {
  readonly mesos: SeenMesos | null;
  readonly record: ClusterRecord | null;
}

/** Compares a smaller quota with the members' databases, whose sizes only a running scheduler knows. */
export async function checkQuota(
  options: SchedulerOptions,
  installed: Installed,
  clock: Clock,
): Promise<readonly Judged[]> {
  const { quotaBytes } = options;
  const seats = seatsIn(installed);
  const stored = seats.map(({ pinned }) => pinned.etcd);
  if (seats.length === 0 || (installed.record !== null && !isLowered(stored, quotaBytes))) return [];

  const databases = (await readView(options, clock))?.members ?? [];
  if (databases.length > 0 && !isLowered(databases, quotaBytes)) return [];

  const objection = objectionToQuota(databases, quotaBytes);
  if (objection !== null) return [judged('failed', objection.problem, sentences`${objection.advice}.`)];

  const sizes = databases.flatMap(({ dbSizeBytes }) => dbSizeBytes ?? []);
  const quota = `a quota of ${formatSize(quotaBytes)}`;
  if (sizes.length > 0)
    return [judged('passed', `the database of ${formatBytes(Math.max(...sizes))} fits ${quota}`)];

  const advice = 'The scheduler gives the members no quota that is too small.';
  return [
    judged('unknown', `whether the data fits ${quota}, because no scheduler has told its size`, advice),
  ];
}

/** Says whether `start` would refuse the members' release. */
export async function checkReleases(
  options: SchedulerOptions,
  installed: Installed & { readonly isAdoption?: boolean },
  clock: Clock,
): Promise<readonly Judged[]> {
  if (seatsIn(installed).length === 0) return [];

  const [asked, view] = await Promise.all([askSupervisors(options, clock), readView(options, clock)]);
  const objection = objectToOlderMembers(asked, view);
  if (objection === null) return [];

  if (installed.isAdoption !== true && !isRescue(options))
    return [judged('failed', objection.problem, objection.advice)];
  return [judged('warning', objection.problem, 'Update the members as soon as the cluster serves.')];
}

export async function readView(options: SchedulerOptions, clock: Clock): Promise<PublishedView | null> {
  // The view needs no token, and over HTTP no trust either.
  const url = (await schedulerUrlOf(options, clock)).replace(/^https:/, 'http:');
  try {
    const view = await createSchedulerClient(url).view();
    return view.framework.name === options.frameworkName ? view : null;
  } catch (error) {
    if (error instanceof SchedulerClientError) return null;
    throw error;
  }
}

/** Finds the members that must move, and for which no agent has room while they still run. */
export function judgeMoves({ mesos, record }: Installed): readonly Judged[] {
  if (mesos === null) return [];

  const seats = seatsIn({ mesos, record });
  const target = targetOf(mesos.config.spec, usersIn({ mesos, record }));
  const offers = offersOf(mesos, 'at most', []);
  const stuck = seats
    .filter((seat) => !hasSuccessor(seat, seats) && needsMove(seat, target, mesos, offers))
    .map((seat) => ({ seat, match: placeSuccessor(seat, seats, mesos, offers) }))
    .filter(({ match }) => match.unmatched.length > 0);
  const [first] = stuck;
  if (first === undefined) return [];

  const slots = stuck.map(({ seat }) => seat.slot).join(', ');
  const problem = `the update must move ${slots}, but no agent has room for one more member`;
  const rejections = describeRejections(first.match.judged);
  const advice = sentences`Add an agent, or free resources. Or take back the change of ${option('--disk')}, ${option('--mem')}, ${option('--cpus')} or ${option('--user')}.`;

  const { spec } = mesos.config;
  const quotaBytes = Math.min(...seats.map((seat) => optionsOn(seat, spec).quotaBytes));
  const gainsQuota = seats.some(
    ({ storage, pinned }) => storage === 'persistent' && pinned.etcd.quotaBytes < quotaBytes,
  );
  if (!gainsQuota) return [judged('failed', `${problem}, so that can never begin${rejections}`, advice)];

  const meanwhile = `Until one has, the members get a quota of ${formatSize(quotaBytes)} where they are`;
  return [judged('warning', `${problem}. ${meanwhile}${rejections}`, advice)];
}

/** Without the record, Mesos shows the members' resources, but not their options. */
export function seatsIn({ mesos, record }: Installed): readonly Seat[] {
  if (record !== null) return isUninstalling(record) ? [] : record.seats;
  if (mesos === null) return [];

  const { spec, framework } = mesos.config;
  const { seats } = findOurs(mesos.facts, framework.name);
  return seats.flatMap((found) => recordedSeat(found, { pinned: spec, wallMs: 0 }) ?? []);
}

/** The users as a scheduler with these options would note them. Mesos stands in for the log that holds the first. */
export function usersIn({ mesos, record }: Installed): ClusterUsers {
  const seats = seatsIn({ mesos, record });
  if (mesos === null) return { seats, firstUser: record?.firstUser, user: record?.user };

  const { spec, framework } = mesos.config;
  const firstUser = record?.firstUser ?? firstUserIn(findOurs(mesos.facts, framework.name)) ?? framework.user;
  const user = record === null && seats.length === 0 ? OWN_USER : record?.user;
  return withUser({ seats, firstUser, user }, spec.user);
}

function needsMove(seat: Seat, target: Target, { config }: SeenMesos, offers: readonly Offer[]): boolean {
  const { options, share, disk, user } = differenceOf(seat, target);
  if (disk || user) return true;
  if (seat.storage === 'sandbox') return options || share;

  const own = offers.filter(({ agent_id: { value } }) => value === seat.agentId);
  const [offer] = agentOffersOf(own, config.framework.role, []);
  if (offer === undefined) return false;

  const { cpus, memMb } = config.spec.resources;
  const hasCpus = atLeast(seat.resources.cpus + largestAmount(offer.pools, 'cpus'), cpus);
  return !hasCpus || !atLeast(seat.resources.memMb + largestAmount(offer.pools, 'mem'), memMb);
}

function hasSuccessor({ id, slot }: Seat, seats: readonly Seat[]): boolean {
  return seats.some((other) => other.slot === slot && other.id !== id && other.lost === null);
}

function placeSuccessor(
  { slot }: Seat,
  seats: readonly Seat[],
  mesos: SeenMesos,
  offers: readonly Offer[],
): Match {
  const others = seats.filter((seat) => seat.slot !== slot);
  return placeSlots(mesos, { slots: [slot], seats: others, offers });
}
