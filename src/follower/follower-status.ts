import { archiveWarningsOf } from '../archiving/archive-warnings.ts';
import { placeConditions } from '../assessment/conditions.ts';
import { againstWhat } from '../assessment/evidence.ts';
import { formatWarningsOf } from '../assessment/format-warnings.ts';
import { type Finding, kindOf } from '../assessment/problems.ts';
import {
  describeEndPin,
  describeUncheckedGap,
  FOLLOWER_PREFIX,
  isUncheckedGap,
} from '../backup/follow/follower-names.ts';
import { command, commandName, sentences, withMessageFields } from '../base/message.ts';
import { quote } from '../base/shell-quote.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { FollowerStatus } from '../protocol/api/follower-status.ts';
import type { EndPin, FollowedEndpoint, FollowerView } from '../protocol/api/follower-view.ts';
import { REVISION_BUMP } from '../protocol/recovery/jobs.ts';

/** The view of a follower that is not the writer. */
export const NOTHING_ARCHIVED: Omit<PublishedArchive, 'place' | 'id' | 'state' | 'problem'> = {
  archivedRevision: '0',
  seenRevision: '0',
  lagMs: 0,
  waitingBytes: 0,
  spooledBytes: 0,
  lastFull: null,
  fullWanted: null,
  nextFullAtMs: null,
  lastProof: null,
  lastVerification: null,
  gaps: [],
};

/** The second location's pin stands for both until it is removed, because the first's lacks the last writes. */
export function viewEndPins(first: readonly EndPin[], second: readonly EndPin[]): EndPin[] {
  const complete = first.filter(({ epoch }) => !second.some((pin) => pin.epoch === epoch));
  return [...complete, ...second];
}

/** An operator may have chosen such a location, as for a trial, so these do not make `backup status` fail. */
const CHOSEN_RISKS: ReadonlySet<Finding['code']> = new Set(['backups-on-own-disk', 'backups-share-disk']);

/** @param findings the warnings about the follower's own process */
export function assessFollower(view: FollowerView, findings: readonly Finding[]): FollowerStatus {
  const { role, archive } = view;
  const risks = findings.filter(({ code }) => CHOSEN_RISKS.has(code));
  const faults = findings.filter(({ code }) => !CHOSEN_RISKS.has(code));
  const warnings = [...endpointWarnings(view), ...placeWarnings(view), ...pinWarnings(view), ...faults];
  const conditions = [...risks, ...(role === 'writer' ? writerConditions(view) : [])];

  const isGrave = warnings.some(({ code }) => kindOf(code).level === 'grave');
  const lacksFull = archive.lastFull === null || warnings.some(({ code }) => code === 'archive-gap');
  const isCurrent = isArchiving(view) && !lacksFull && archive.isCatchingUp !== true;
  const doesItsPart = role === 'standby' ? hasMember(view) : isCurrent;

  return {
    ...view,
    healthy: !isGrave && doesItsPart,
    warnings: warnings.map(withMessageFields),
    conditions: conditions.map(withMessageFields),
  };
}

export function isArchiving(view: FollowerView): boolean {
  return view.archive.state === 'following' && hasMember(view);
}

export function hasMember({ endpoints }: FollowerView): boolean {
  return endpoints.some(({ state }) => state === 'serving');
}

function endpointWarnings({ endpoints }: FollowerView): readonly Finding[] {
  if (endpoints.every(({ state }) => state === 'away')) {
    const reasons = endpoints.map(({ url, problem }) => `${url}: ${problem}`);
    return [{ code: 'etcd-away', message: `no endpoint of etcd serves: ${reasons.join('; ')}` }];
  }

  const found: Finding[] = [];
  for (const { url, state, problem } of endpoints) {
    if (state === 'away') found.push({ code: 'endpoint-away', message: `${url} does not serve: ${problem}` });
    if (state === 'diverged')
      found.push({ code: 'endpoint-diverged', message: `${url} has another history: ${problem}` });
  }
  return found;
}

function placeWarnings(view: FollowerView): readonly Finding[] {
  const { archive, atMs } = view;
  const found = [...formatWarningsOf([], archive), ...archiveWarningsOf(archive, atMs)];

  // Without a member, the warnings about the endpoints say the same.
  return found.filter(({ code }) => code !== 'archive-unfollowed' || hasMember(view));
}

function pinWarnings({ endPins, endpoints }: FollowerView): readonly Finding[] {
  return endPins.map((pin) => {
    const { name, place } = pin;
    const location = place === undefined ? '' : ` --archive ${quote(place)}`;
    const restore = commandName('restore', `--to pin:${name}${location}`);
    const unpin =
      place === undefined ? command('backup unpin', name) : commandName('backup unpin', `${name}${location}`);
    const where = place === undefined ? '' : ` in ${place}, which has the only copy of its last writes`;
    const advice = endpoints.some((endpoint) => isRaisedAbove(endpoint, pin))
      ? 'etcd has been restored since'
      : sentences`If that was an accident, get the data back with ${restore}`;

    return {
      code: 'history-ended',
      message: sentences`${describeEndPin(pin)}${where}. ${advice}. Once you do not need the pin, run ${unpin}`,
    };
  });
}

/** Only a restore that knew of the pinned revision takes etcd that far above it (rule D6). */
function isRaisedAbove({ revision }: FollowedEndpoint, pin: EndPin): boolean {
  if (revision === null || pin.revision === undefined) return false;
  return BigInt(revision) >= BigInt(pin.revision) + REVISION_BUMP;
}

function writerConditions(view: FollowerView): readonly Finding[] {
  const { archive, atMs, usersProblem, isTooLargeToHash } = view;
  const found: Finding[] = [...placeConditions(archive, atMs, hasMember(view))];

  const gap = archive.gaps.findLast((one) => isUncheckedGap({ owner: FOLLOWER_PREFIX }, one));
  if (gap !== undefined) found.push({ code: 'gap-unchecked', message: describeUncheckedGap(gap) });

  if (usersProblem !== null) {
    const message = sentences`the state of etcd’s users cannot be read (${usersProblem}), so run ${command('backup now')} after you change a user or role`;
    found.push({ code: 'users-unread', message });
  }
  if (isTooLargeToHash) {
    const message = `restores are verified ${againstWhat(0)}, because a hash of so large a database would delay its clients`;
    found.push({ code: 'too-large-to-hash', message });
  }
  return found;
}
