import type { Finding } from '../../assessment/problems.ts';
import { formatAge } from '../../base/duration.ts';
import { isLoopback } from '../../base/http-address.ts';
import { joinMessages, type Message, option, sentences } from '../../base/message.ts';
import type { PublishedMember } from '../../protocol/api/view.ts';
import { ETCD_OWN_FILES, OPEN_FILES_ADVICE } from '../../protocol/open-files.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { clockOffsetsOf } from '../../reconcile/clocks.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

/* Warnings about how the members' hosts are set up. */

export interface ControlUrls {
  readonly scheduler: string;
  /** The address that the leading master reports, or `null` if it is not known. */
  readonly master: string | null;
}

/**
 * Warns about loopback addresses in a cluster that seems to span several hosts. Mixed addresses do work if everything
 * runs on one machine, so there is no warning while all members are healthy.
 */
export function loopbackWarningsOf(
  members: readonly PublishedMember[],
  { scheduler, master }: ControlUrls,
): readonly Finding[] {
  const placed = members.flatMap(({ host, ...member }) => (host === null ? [] : [{ ...member, host }]));
  if (placed.every(({ healthy }) => healthy)) return [];
  const hasRemoteMember = placed.some(({ host }) => !isLoopback(host));
  const hasRemoteMaster = master !== null && !isLoopbackUrl(master);
  const messages: Message[] = placed
    .filter(({ host }) => isLoopback(host) && (hasRemoteMember || hasRemoteMaster))
    .map(
      ({ slot, hostname, host }) =>
        `other hosts cannot reach ${slot}, because the agent ${hostname} has the loopback address ${host}. ` +
        'Start that agent with --ip, or correct its name in /etc/hosts',
    );
  if (hasRemoteMember && isLoopbackUrl(scheduler)) {
    messages.push(
      joinMessages([
        `members on other hosts cannot download from the scheduler at the loopback address ${scheduler}. `,
        sentences`Set ${option('--hostname')} and ${option('--listen')}`,
      ]),
    );
  }
  return messages.map((message) => ({ code: 'loopback-address', message }));
}

const isLoopbackUrl = (url: string): boolean => isLoopback(URL.parse(url)?.hostname ?? '');

/** The usual limit of a process whose limit nobody has chosen. */
const FEW_OPEN_FILES = 1024;

/** Warns about a low limit of open files. At the limit, etcd leaves new clients waiting and logs nothing. */
export function openFilesWarningsOf({ record, observation }: SchedulerSnapshot): readonly Finding[] {
  return (record?.seats ?? []).flatMap(({ id, slot, hostname }) => {
    const limit = observation?.members.get(id)?.status?.openFilesMax;
    if (limit === undefined || limit > FEW_OPEN_FILES) return [];
    const message =
      `${slot} accepts only ${limit - ETCD_OWN_FILES} client connections, because ${hostname} limits it to ` +
      `${limit} open files. ${OPEN_FILES_ADVICE}`;
    return [{ code: 'few-open-files', message, slot }];
  });
}

const MIB = 1024 ** 2;
/** etcd allocates its write-ahead log in files of about this size. */
const LOG_FILE_BYTES = 64 * MIB;

/**
 * Warns while etcd still has room. A `root` volume shares its disk with other tasks, and Mesos keeps nothing free for it.
 * The quota covers the growth of the database together with one copy of it, as for a defragmentation.
 */
export function diskSpaceWarningsOf(
  members: readonly PublishedMember[],
  seats: readonly Pick<Seat, 'id' | 'wal'>[],
): readonly Finding[] {
  return members.flatMap(({ slot, seat, hostname, busy, ...member }): readonly Finding[] => {
    const quotaBytes = member.quotaBytes ?? 0;
    const disks = seats.some(({ id, wal }) => id === seat && wal !== null)
      ? ([
          ['disk', member.diskFreeBytes, quotaBytes],
          ['--wal-disk', member.walFreeBytes, LOG_FILE_BYTES],
        ] as const)
      : ([['disk', member.diskFreeBytes, quotaBytes + 2 * LOG_FILE_BYTES]] as const);
    return disks.flatMap(([name, freeBytes, neededBytes]): readonly Finding[] => {
      if (freeBytes === undefined) return [];
      // A defragmentation has made its copy already.
      if (freeBytes + (busy === null ? 0 : (member.dbSizeBytes ?? quotaBytes)) >= neededBytes) return [];
      const message = `the ${name} of ${slot} on ${hostname} has ${Math.floor(freeBytes / MIB)} MiB free, but etcd may need ${Math.ceil(neededBytes / MIB)} MiB more, and exits when it is full`;
      return [{ code: 'disk-nearly-full', slot, message }];
    });
  });
}

/** Names the members' hosts whose clock differs, or the scheduler's host if they all do. */
export function clockWarningsOf({
  record,
  observation,
}: Pick<SchedulerSnapshot, 'record' | 'observation'>): readonly Finding[] {
  if (record === null || observation === null) return [];
  const offsets = clockOffsetsOf(observation);
  const members = record.seats.flatMap(({ id, slot, hostname }) => {
    const offsetMs = offsets.get(id);
    const isCurrent = offsetMs !== undefined && observation.members.get(id)?.failingMs === 0;
    return isCurrent ? [{ slot, hostname, offsetMs }] : [];
  });
  const differing = members.filter(({ offsetMs }) => offsetMs !== 0);
  const relation = (aheadMs: number): string =>
    `${formatAge(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  const [first] = differing;
  if (first !== undefined && differing.length === members.length) {
    const hosts = members.map(({ hostname }) => hostname).join(', ');
    const message = `the clock of the scheduler’s host is ${relation(-first.offsetMs)} that of ${hosts}`;
    return [{ code: 'clock-differs', message }];
  }
  return differing.map(({ slot, hostname, offsetMs }) => ({
    code: 'clock-differs',
    message: `the clock of ${hostname} is ${relation(offsetMs)} that of the scheduler’s host`,
    slot,
  }));
}
