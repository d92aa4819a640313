import * as z from 'zod';
import { CodedError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import {
  type ClusterRecord,
  noRecoveryFields,
  RECORD_SCHEMA_VERSION,
  recordSchema,
  seatsOf,
} from './cluster-record.ts';
import { isMove } from './recovery.ts';
import { seatsFromSchema5, seatsToSchema5 } from './schema-5-seats.ts';

/** The maximum size of a serialized cluster record. */
export const RECORD_BYTES_MAX = 512 * 1024;

/** The cluster record cannot be read or stored. */
export class RecordError extends CodedError<'corrupt' | 'newer-schema' | 'too-large'> {}

const CORRUPT_HINT = sentences`Restore the record from a copy, or move the damaged record aside and start with ${option('--bootstrap', 'adopt')}.`;

/** Parses a stored cluster record. Throws a {@link RecordError} rather than repairing an invalid record. */
export function parseRecord(bytes: Uint8Array): ClusterRecord {
  let json: unknown;
  try {
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new RecordError('corrupt', 'the stored cluster record is not JSON', {
      cause,
      hint: CORRUPT_HINT,
    });
  }
  const version = (json as { schemaVersion?: unknown } | null)?.schemaVersion;
  if (typeof version === 'number' && version > RECORD_SCHEMA_VERSION) {
    throw new RecordError(
      'newer-schema',
      `the stored cluster record has schema ${version}, but this release only supports schemas up to ${RECORD_SCHEMA_VERSION}`,
      { hint: 'Run the newer release of etcd-mesos that wrote this record.' },
    );
  }
  const parsed = recordSchema.safeParse(migrated(json, version));
  if (!parsed.success) {
    throw new RecordError(
      'corrupt',
      `the stored cluster record is malformed: ${z.prettifyError(parsed.error)}`,
      { hint: CORRUPT_HINT },
    );
  }
  return Number(version) > 5 ? parsed.data : seatsFromSchema5(parsed.data);
}

/**
 * Serializes the record in the oldest schema that can hold it. This allows a rollback as long as no newer
 * feature is in use. Throws a {@link RecordError} if the record is too large.
 */
export function serializeRecord(record: ClusterRecord): Uint8Array {
  const checked = recordSchema.parse(record);
  const stored = needsSchema11(checked) ? checked : inSchema10OrOlder(checked);
  const bytes = new TextEncoder().encode(`${JSON.stringify(stored)}\n`);
  if (bytes.byteLength > RECORD_BYTES_MAX) {
    throw new RecordError(
      'too-large',
      `the cluster record has ${bytes.byteLength} bytes; the maximum is ${RECORD_BYTES_MAX}`,
    );
  }
  return bytes;
}

/** Upgrades a record from an older schema to the current schema. Any other input is returned unchanged. */
function migrated(json: unknown, version: unknown): unknown {
  const upgrades = [from1, from2, from3, from4, from5, from6, from7, from8, from9, from10];
  if (!isObject(json) || typeof version !== 'number' || upgrades[version - 1] === undefined) return json;
  return upgrades.slice(version - 1).reduce((record, upgrade) => upgrade(record), json);
}

/** Upgrades to schema 2, which adds name tasks, WAL volumes, sandbox storage, regions, attributes and uninstalls. */
function from1(old: Fields): Fields {
  const added = {
    storage: 'persistent',
    wal: null,
    nameShare: null,
    nameTask: null,
    region: null,
    attributes: {},
  };
  return { ...withSeats(old, (seat) => ({ ...seat, ...added })), schemaVersion: 2, uninstall: null };
}

/** Upgrades a record from schema 2 to schema 3, which adds fields for operator commands, updates and archives. */
function from2(old: Fields): Fields {
  const added = { paused: null };
  return {
    ...withSeats(old, (seat) => ({ ...seat, ...added })),
    schemaVersion: 3,
    sizeOption: null,
    scaling: null,
    disruption: null,
    rollout: null,
    plans: { paused: [], forced: [] },
    space: null,
    archive: null,
    upgradeFull: null,
  };
}

/** Upgrades a record from schema 3 to schema 4, which adds `cancelledUninstall` and `epoch.withoutSeatMs`. */
function from3(old: Fields): Fields {
  const { epoch } = old;
  return {
    ...old,
    schemaVersion: 4,
    cancelledUninstall: null,
    epoch: isObject(epoch) ? epochFrom3(epoch) : epoch,
  };
}

function epochFrom3(old: Fields): Fields {
  if (old['phase'] !== 'formed') return { ...old, withoutSeatMs: 0 };
  return { ...old, waitedMs: 0, withoutSeatMs: old['waitedMs'] };
}

/** Upgrades a record from schema 4 to schema 5, which adds the fields for recovering from a lost quorum. */
function from4(old: Fields): Fields {
  return { ...old, schemaVersion: 5, ...noRecoveryFields() };
}

/** Upgrades a record from schema 5 to schema 6, which adds optional fields and drops the outage's `generation`. */
function from5(old: Fields): Fields {
  if (!isObject(old['outage'])) return { ...old, schemaVersion: 6 };
  const { generation: _, ...outage } = old['outage'];
  return { ...old, schemaVersion: 6, outage };
}

/** Upgrades a record from schema 6 to schema 7, which adds optional fields and has room for more certificates. */
function from6(old: Fields): Fields {
  return { ...old, schemaVersion: 7 };
}

/** Upgrades a record from schema 7 to schema 8, which adds optional fields. */
function from7(old: Fields): Fields {
  return { ...old, schemaVersion: 8 };
}

/** Upgrades a record from schema 8 to schema 9, which adds optional fields. */
function from8(old: Fields): Fields {
  return { ...old, schemaVersion: 9 };
}

/** Upgrades a record from schema 9 to schema 10, which adds optional fields. */
function from9(old: Fields): Fields {
  return { ...old, schemaVersion: 10 };
}

/** Upgrades a record from schema 10 to schema 11. Its uninstall has no proof that the last writes are archived. */
function from10(stored: Fields): Fields {
  const old = withoutStandIn(stored);
  const { uninstall, seats } = old;
  if (!isObject(uninstall) || uninstall['confirmed'] !== true) return { ...old, schemaVersion: 11 };

  const state = Array.isArray(seats) && seats.length === 0 ? 'stopped' : 'open';
  return { ...old, schemaVersion: 11, uninstall: { ...uninstall, lastWrites: { state, revision: null } } };
}

/** Up to schema 10, a resize has a timer for a lost member's replacement. */
function withoutStandIn(old: Fields): Fields {
  if (!isObject(old['scaling'])) return old;
  const { standInMs: _, ...scaling } = old['scaling'];
  return { ...old, scaling };
}

function needsSchema11(record: ClusterRecord): boolean {
  // Earlier releases would remove the healthy members whose numbers are beyond the size.
  if ((record.slots ?? record.scaling?.slots) !== undefined) return true;
  // Earlier releases would go on with an update that an alarm has stopped.
  if (record.rollout?.step?.alarms !== undefined) return true;
  // Earlier releases would destroy writes that are not archived.
  return record.uninstall?.confirmed === true;
}

function inSchema10OrOlder(record: ClusterRecord): Fields {
  const stored = needsSchema10(record) ? { ...record, schemaVersion: 10 } : inSchema9OrOlder(record);
  return { ...stored, scaling: record.scaling && { ...record.scaling, standInMs: 0 } };
}

function needsSchema10(record: ClusterRecord): boolean {
  if ((record.move?.survey ?? record.move?.cutOver?.accepted) !== undefined) return true;
  // Earlier releases would forget the revocations of an abandoned CA.
  if (record.tls?.abandoned !== undefined) return true;
  // Earlier releases would lift the fence.
  if (record.fencedBy !== undefined) return true;
  // Earlier releases would destroy an outvoted volume.
  return seatsOf(record).some(({ oldData = [] }) => oldData.some(({ outvoted }) => outvoted !== undefined));
}

function inSchema9OrOlder(record: ClusterRecord): Fields {
  return needsSchema9(record) ? { ...record, schemaVersion: 9 } : inSchema8OrOlder(record);
}

function needsSchema9(record: ClusterRecord): boolean {
  const { alarms, refused = {}, trusted } = record.space?.doubt ?? {};
  // A doubt outlasts its cause, and only an alarm is found again.
  const hasDoubt = alarms?.length === 0 || Object.keys(refused).length > 0 || trusted !== undefined;
  // Earlier releases would replace the operator's CA unasked.
  const hasGivenCa = record.tls?.authorities.some(({ isGiven }) => isGiven) === true;
  const hasMove = record.move !== undefined || record.recoveries.some(isMove);
  return hasDoubt || hasGivenCa || hasMove || record.epoch.seatless !== undefined;
}

function inSchema8OrOlder(whole: ClusterRecord): Fields {
  // The next scheduler finds an alarm again, and can do without the pause between defragmentations.
  const record = { ...whole, space: whole.space && { ...whole.space, doubt: undefined } };
  return needsSchema8(record)
    ? { ...record, schemaVersion: 8 }
    : inOlderSchema({ ...record, defragmentNotBeforeMs: undefined });
}

function needsSchema8(record: ClusterRecord): boolean {
  const { read, reached, floor } = record.recovery ?? {};
  return (
    (record.cures ?? record.memoryKills) !== undefined ||
    read?.place === 'copy' ||
    (reached ?? floor) !== undefined ||
    record.rollout?.target.etcd.flags !== undefined ||
    record.space?.relief?.forcedBy !== undefined ||
    seatsOf(record).some(
      ({ pinned, data }) => pinned.etcd.flags !== undefined || data?.formerHost !== undefined,
    )
  );
}

function inOlderSchema(whole: ClusterRecord): Fields {
  // A recovery that names no place reads the archive.
  const record = { ...whole, recovery: whole.recovery && { ...whole.recovery, read: undefined } };
  return needsSchema6(record)
    ? { ...record, schemaVersion: needsSchema7(record) ? 7 : 6 }
    : inSchema5(record);
}

const SCHEMA_6_ISSUED_MAX = 256;

function needsSchema7({ tls }: ClusterRecord): boolean {
  if (tls === undefined) return false;
  return (
    tls.change?.locksOut === true || tls.archivedAtMs !== undefined || tls.issued.length > SCHEMA_6_ISSUED_MAX
  );
}

/** Whether the record holds something that schema 5 has no room for, and that a scheduler cannot find out again. */
function needsSchema6(record: ClusterRecord): boolean {
  const { epoch, seats, outage, recovery, recoveries } = record;
  // Parsing puts the properties in the schema's order, so the JSON strings can be compared.
  const readBack = recordSchema.parse(seatsFromSchema5(seatsToSchema5(record)));
  return (
    record.tls !== undefined ||
    JSON.stringify(readBack) !== JSON.stringify(record) ||
    record.drill !== undefined ||
    recovery?.builder?.earlierEpoch !== undefined ||
    (epoch.voters ?? []).some((voter) => seats.every(({ id }) => id !== voter)) ||
    Object.values(outage?.stopped ?? {}).some(({ kind }) => kind !== 'leaderless') ||
    outage?.vouched.some(({ despiteMesos }) => despiteMesos) === true ||
    recoveries.some(
      ({ result, lateDisks }) =>
        result?.estimateMs !== undefined || lateDisks.some(({ quorumAtMs }) => quorumAtMs !== undefined),
    )
  );
}

function inSchema5(record: ClusterRecord): Fields {
  const { epoch, outage } = record;
  return {
    ...seatsToSchema5(record),
    schemaVersion: 5,
    epoch: { ...epoch, voters: undefined },
    outage: outage && { ...outage, stopped: undefined, generation: record.generation },
  };
}

type Fields = Readonly<Record<string, unknown>>;

/** Applies `change` to all seats, including those in `leaving`. Malformed parts are left for the parser to report. */
function withSeats(record: Fields, change: (seat: Fields) => Fields): Fields {
  const changed = (seat: unknown): unknown => (isObject(seat) ? change(seat) : seat);
  const { seats, leaving } = record;
  return {
    ...record,
    seats: Array.isArray(seats) ? seats.map(changed) : seats,
    leaving: Array.isArray(leaving)
      ? leaving.map((entry: unknown) =>
          isObject(entry) ? { ...entry, seat: changed(entry['seat']) } : entry,
        )
      : leaving,
  };
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
