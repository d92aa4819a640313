import { againstWhat } from '../../assessment/evidence.ts';
import { disagreementText } from '../../backup/restore/restore-proofs.ts';
import { distanceText, writtenText } from '../../backup/restore/restore-timing.ts';
import { printableAll } from '../../base/printable-text.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import { details } from '../../runtime/log/details.ts';
import type { BackupsOutcome } from '../../runtime/restore/restore-backups.ts';
import type { RestoreOutcome } from '../../runtime/restore/run-restore.ts';
import type { Paint } from '../common/colours.ts';

type Line = readonly [label: string, text: string];

/** The output of `etcd-mesos restore`. @param target the value of `--to` */
export function renderRestore(restored: BackupsOutcome, target: string, paint: Paint): string {
  const outcome = printableAll(restored);
  const { full, passedOver, revision, unknownLeases, program } = outcome;
  const time = writtenText(outcome);
  const distance = distanceText(target, outcome);
  return linesOf([
    [
      'restored',
      `${paint(`revision ${revision}`, 'bold')}${time}, epoch ${outcome.epoch}, cluster ${outcome.clusterId}`,
    ],
    ...(distance === null ? [] : [['', distance] as const]),
    ['archive', `${outcome.archiveId} in ${outcome.place}`],
    ['full backup', `${full.name} at revision ${full.revision}`],
    ...passedOver.map(({ full: name, why }): Line => ['skipped', paint(`${name}: ${why}`, 'yellow')]),
    ...details<Line>([
      ['log', `${countOf(outcome.events, 'event')} from ${countOf(outcome.segments, 'segment')}`],
    ]),
    ['users', 'users and roles are those of the full backup, because the log does not record them'],
    ...(outcome.method === 'splice'
      ? []
      : [['method', paint('each revision was replayed through a temporary etcd', 'yellow')] as const]),
    ...hashLines(outcome, paint),
    ...raiseLines(outcome),
    ...(unknownLeases.length === 0
      ? []
      : [
          [
            'leases',
            `TTL set to 300 s for ${countOf(unknownLeases.length, 'lease')} whose original TTL is unknown: ` +
              unknownLeases.join(', '),
          ] as const,
        ]),
    ...tokenLines(outcome),
    ['result', `${outcome.output} (${formatBytes(outcome.sizeBytes)})`],
    ...followerLines(outcome),
    ...outcome.notes.map((note): Line => ['note', paint(note, 'yellow')]),
    ...(program === null
      ? []
      : [
          [
            outcome.method === 'replay' ? 'made by' : 'made for',
            `${program.kind} ${program.version}, ${program.path}`,
          ] as const,
        ]),
  ]);
}

function raiseLines(outcome: BackupsOutcome): readonly Line[] {
  const { revision, headRevision, highestKnownRevision, unreadPlaces } = outcome;
  if (headRevision === revision) return [['not raised', 'this is an exact copy']];

  const highest = `the highest known revision was ${highestKnownRevision}`;
  const unread = countOf(unreadPlaces, 'location or epoch', 'locations or epochs');
  return [
    ['raised', `the current revision is now ${headRevision}; all earlier revisions are compacted`],
    ...(unreadPlaces === 0
      ? details<Line>([['', highest]])
      : [['', `${highest}, but ${unread} could not be read`] as const]),
  ];
}

function followerLines({ takeOverEpoch }: BackupsOutcome): readonly Line[] {
  if (takeOverEpoch === undefined) return [];
  return [
    ['follower', 'one that has followed this archive goes on by itself'],
    [
      '',
      `on a new host, start it with --take-over-epoch ${takeOverEpoch}, because etcd’s cluster ID may change`,
    ],
  ];
}

function tokenLines({ clusterToken }: RestoreOutcome): readonly Line[] {
  if (clusterToken === undefined) return [];
  return [['token', `${clusterToken}: only members with this same cluster token can form the cluster`]];
}

const linesOf = (lines: readonly Line[]): string =>
  lines.map(([label, text]) => `${label.padEnd(12)} ${text}\n`).join('');

/** Follows the word "verified". */
export function describeEvidence({
  agreeing,
  newestAgreeing,
}: Pick<RestoreOutcome['proofs'], 'agreeing' | 'newestAgreeing'>): string {
  if (newestAgreeing === null) return `${againstWhat(0)} (no hash from etcd covers this data)`;
  return `${againstWhat(agreeing)}, up to revision ${newestAgreeing}`;
}

/** Reports whether the restored data matches the hashes that were recorded from the members. */
function hashLines({ proofs }: Pick<RestoreOutcome, 'proofs'>, paint: Paint): readonly Line[] {
  const { agreeing, newestAgreeing, disagreeing, notComparable, leftOut } = proofs;
  const countHashes = (count: number): string => countOf(count, 'hash', 'hashes');
  const verified = paint(describeEvidence(proofs), newestAgreeing === null ? 'yellow' : 'green');
  return [
    ...(disagreeing.length === 0 || agreeing > 0 ? [['verified', verified] as const] : []),
    ...disagreeing.map((each): Line => ['WRONG', paint(disagreementText(each), 'red')]),
    ...(notComparable.length === 0
      ? []
      : [
          [
            'not checked',
            `${countHashes(notComparable.length)} of history that has since been compacted`,
          ] as const,
        ]),
    ...(leftOut === 0
      ? []
      : [['not checked', `${countOf(leftOut, 'other hash', 'other hashes')}: use --all-hashes`] as const]),
  ];
}
