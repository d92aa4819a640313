import { command, joinMessages, type Message, option, sentences } from '../../base/message.ts';
import type { ArchivedTls } from '../../protocol/record/tls-record.ts';
import { bestPlace } from './best-place.ts';
import {
  describeUnread,
  describeUnreadable,
  type HoldingPlace,
  PLACE_WORDS,
  type SeenStore,
  type Sight,
} from './sight.ts';

/* What a scheduler that has no cluster record may conclude from the places. */

export interface Obstacle {
  readonly message: string;
  /** Says what to do. Absent if waiting may help. */
  readonly hint?: Message;
}

/** Returns `null` only if every place is known to be empty. Anything else may be a cluster that must not be replaced. */
export function objectionToFirstStart(places: readonly SeenStore[]): Obstacle | null {
  for (const one of places) {
    if (one.kind === 'absent' || (one.kind === 'unreadable' && one.cause !== 'content')) continue;
    const found = one.kind === 'holds' ? describeHoldings(one) : `an archive: ${one.problem}`;
    return {
      message: `no cluster record is stored, but ${one.place} holds ${found}`,
      hint: joinMessages([
        'Start the scheduler with the state of the cluster that wrote this archive, ',
        sentences`or with ${option('--bootstrap', 'restore')} to recover that cluster from the archive. `,
        sentences`A new cluster needs a separate ${option(one.name === 'copy' ? '--archive-copy' : '--archive')}, even with ${option('--bootstrap', 'new')}.`,
      ]),
    };
  }
  const silent = places.find((one) => one.kind === 'unreadable');
  if (silent === undefined) return null;
  return {
    message: `cannot check whether ${PLACE_WORDS[silent.name]} holds data from an earlier cluster: ${silent.problem}`,
  };
}

function describeHoldings({ archiveId, owner, end }: HoldingPlace): string {
  const extent =
    end.newestEpoch === 0
      ? 'is empty'
      : `ends at revision ${end.highestRevision} of epoch ${end.newestEpoch}`;
  return `archive ${archiveId} of cluster ${owner}: the archive ${extent}`;
}

/**
 * Returns the place that `--bootstrap=restore` starts from. It goes on beside a place that does not answer, because the
 * recovery then asks.
 */
export function placeToRestore(places: readonly SeenStore[]): HoldingPlace | Required<Obstacle> {
  const holding = places.filter((one) => one.kind === 'holds');
  const best = holding.find(({ name, end }) => name === bestPlace(places)?.name && end.restorable !== null);
  const unreadable = (best === undefined ? describeUnread : describeUnreadable)(places);
  const isRefused = places.some((one) => one.kind === 'unreadable' && one.cause !== undefined);
  if (unreadable !== null && (best === undefined || isRefused)) {
    const without =
      best === undefined
        ? ''
        : ` To restore from ${best.place} alone, give the other option an empty location.`;
    return { message: unreadable, hint: `Nothing was changed. Correct this, and start again.${without}` };
  }
  if (best === undefined) {
    return {
      message: places
        .map(({ place, kind }) => `${place} holds no ${kind === 'holds' ? 'usable full backup' : 'archive'}`)
        .join(', and '),
      hint: sentences`Set ${option('--archive')} or ${option('--archive-copy')} to the backups of the lost cluster, and check that they are mounted.`,
    };
  }
  if (holding.every((one) => haveOneHistory(one, best))) return best;
  return {
    message: `the backup locations hold different histories: ${holding.map((one) => `${one.place} holds ${describeHoldings(one)}`).join('; ')}`,
    hint: sentences`Choose one with ${command('backup list')}, and give the other option an empty location.`,
  };
}

function haveOneHistory(one: HoldingPlace, other: HoldingPlace): boolean {
  const shared = Math.min(one.end.newestEpoch, other.end.newestEpoch);
  const clusters = [...one.epochs, ...other.epochs].flatMap(({ number, clusterId }) =>
    number === shared ? clusterId : [],
  );
  return one.archiveId === other.archiveId && new Set(clusters).size <= 1;
}

export type SeenKeys = Sight<{ readonly tls: ArchivedTls }>;

/** Returns the newest CA that can be opened. One that cannot be opened still forbids making another unasked. */
export function keysToRestore(keys: readonly SeenKeys[]): SeenKeys {
  const [newest] = keys
    .filter((one) => one.kind === 'holds')
    .toSorted((one, other) => other.tls.revision - one.tls.revision || other.tls.atMs - one.tls.atMs);
  return newest ?? keys.find(({ kind }) => kind === 'unreadable') ?? { kind: 'absent' };
}
