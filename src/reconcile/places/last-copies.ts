import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import type { Objection } from '../quorum.ts';
import type { Sight } from './sight.ts';
import type { SeenKeys } from './without-record.ts';

/* The spool and the archived CA keys are data too. They are kept unless they are proven dispensable (invariant E4). */

/** The revisions after `after`, up to `last`. */
export interface Span {
  readonly after: bigint;
  readonly last: bigint;
}

/**
 * Returns why a spool file that no archiver has queued must stay, or `null`.
 * @param archived what the archive holds of the file's own epoch and cluster. A full backup counts from revision 0.
 */
export function objectionToDroppingSpool(
  file: Sight<Span & { readonly epoch: number }>,
  archived: readonly Span[],
): Objection {
  if (file.kind !== 'holds') return file.kind === 'absent' ? null : `it cannot be read: ${file.problem}`;
  const { after, last, epoch } = file;
  if (after === last || archived.some((span) => span.after <= after && span.last >= last)) return null;
  return `the archive lacks its revisions ${after + 1n} to ${last} of epoch ${epoch}`;
}

/** Whether the record's keys may take the place of these. If not, these are first kept under another name. */
export function mayOverwriteKeys(keys: SeenKeys, { authorities }: TlsRecord): boolean {
  if (keys.kind !== 'holds') return keys.kind === 'absent';
  return authorities.some(({ id }) => id === keys.tls.authorities.at(-1)?.id);
}
