import { describeError, hasCode } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import { comparePositions, describePosition, endOfEpoch, type Position } from '../restore/epoch-ends.ts';
import type { FailedLocation, Located, OpenLocation } from './locations.ts';
import type { Backups, Source } from './open-backups.ts';
import { endsOfSpool, type FoundSpool } from './spools.ts';

/* The sentences with which a command says what it reads, and names what has more, or may have (rules F10 and E7). */

export function describeLocation({ name, place }: Located): string {
  return `the ${name} backup location, ${place},`;
}

export function describeFailure(location: FailedLocation): string {
  const { error } = location;
  const subject = describeLocation(location);
  const cause = describeError(error);

  if (hasCode(error, 'other-archive'))
    return `${subject} has backups that the first lacks, and may be their only copy. To list or restore them, use --archive ${quote(location.place)}`;
  if (hasCode(error, 'missing', 'not-found')) return `${subject} is empty or not mounted: ${cause}`;
  return `${subject} cannot be read, and may have more: ${cause}. To try it alone, name it with --archive`;
}

export function describeFailedDetour({ detourError }: FailedLocation): readonly string[] {
  if (detourError === undefined) return [];
  return [`the backups cannot be read through the scheduler either: ${describeError(detourError)}`];
}

/** Says why a location is not read directly. The result continues a sentence. */
export function describeWay({ isServed, whyServed }: OpenLocation): string {
  if (isServed !== true) return '';

  const reason = whyServed === undefined ? '' : ` (on this machine, ${whyServed})`;
  return ` through the scheduler${reason}`;
}

/** Names a spool that reaches beyond `ends`, or may do so. */
export function describeLeftSpool(spool: FoundSpool, ends: readonly Position[]): readonly string[] {
  const { directory, problem } = spool;
  const end = endsOfSpool(spool).findLast((each) => isBeyond(each, ends));

  const notes =
    problem === null ? [] : [`the spool ${directory} cannot be read, and may have more: ${problem}`];
  if (end === undefined) return notes;
  return [
    ...notes,
    `the spool ${directory} has writes up to ${describePosition(end)}. They are left out, because no location that was read is known to lead up to them`,
  ];
}

/** Says what is read, and why that is not the first location alone. */
export function describeChoice({ chosen, all }: Pick<Backups, 'chosen' | 'all'>): string {
  const stored = all.find(({ name, spool }) => name === chosen.name && spool === null);
  const added = chosen.ends.findLast((end) => isBeyond(end, stored?.ends ?? []));
  const spool =
    added === undefined
      ? ''
      : ` together with the spool ${chosen.spool}, which continues it up to ${describePosition(added)}`;

  const first = chosen.name === 'first' ? undefined : all.find(({ name }) => name === 'first');
  const reason = first === undefined ? '' : `, because the first ${describeShortfall(first)}`;
  return `${describeLocation(chosen)} is used${describeWay(chosen)}${spool}${reason}`;
}

function describeShortfall({ refusal, positions, ends }: Source): string {
  if (refusal !== null) return `cannot restore this: ${describeError(refusal)}`;

  const reached =
    positions
      .filter((position) => position !== null)
      .sort(comparePositions)
      .at(-1) ?? ends.at(-1);
  return reached === undefined ? 'has no backups' : `only reaches ${describePosition(reached)}`;
}

/** Names the second location and the spool if they have revisions that are not read, in `epoch` or in a later one. */
export function describeLeads(
  { chosen, all }: Pick<Backups, 'chosen' | 'all'>,
  epoch: number,
): readonly string[] {
  const notes: string[] = [];
  let known = chosen.ends;

  for (const source of all) {
    const leads = source.ends.filter((end) => end.epoch >= epoch && isBeyond(end, known));
    if (leads.length === 0) continue;

    const subject = source.spool === null ? describeLocation(source) : `the spool ${source.spool}`;
    notes.push(
      `${subject} has more than the ${chosen.name} location: it reaches ${leads.map(describePosition).join(', and ')}`,
    );
    known = [...known, ...leads];
  }
  return notes;
}

/** Says what the other location could do for a command that has failed. */
export function describeAlternative({ chosen, other }: Pick<Backups, 'chosen' | 'other'>): readonly string[] {
  if (other === null) return [];

  const subject = describeLocation(other);
  if (other.refusal !== null)
    return [`${subject} cannot restore this either: ${describeError(other.refusal)}`];

  const [position] = other.positions;
  const [tried] = chosen.positions;
  if (position == null || (tried != null && comparePositions(position, tried) === 0)) return [];
  return [`${subject} has ${describePosition(position)}. To use that, name it with --archive`];
}

function isBeyond({ epoch, revision }: Position, ends: readonly Position[]): boolean {
  return revision > endOfEpoch(ends, epoch);
}
