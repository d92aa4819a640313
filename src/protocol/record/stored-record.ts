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
import { seatsFromSchema5 } from './schema-5-seats.ts';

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

/** Throws a {@link RecordError} if the record is too large. */
export function serializeRecord(record: ClusterRecord): Uint8Array {
  const checked = recordSchema.parse(record);
  const stored = inOldestSchema(checked);
  const bytes = new TextEncoder().encode(`${JSON.stringify(stored)}\n`);
  if (bytes.byteLength > RECORD_BYTES_MAX) {
    throw new RecordError(
      'too-large',
      `the cluster record has ${bytes.byteLength} bytes; the maximum is ${RECORD_BYTES_MAX}`,
    );
  }
  return bytes;
}

/** Schemas 7 to 10 and 12 have only added optional fields. */
const UPGRADES = [
  [1, from1],
  [2, from2],
  [3, from3],
  [4, from4],
  [5, from5],
  [10, from10],
] as const;

/** Upgrades a record from an older schema to the current schema. Any other input is returned unchanged. */
function migrated(json: unknown, version: unknown): unknown {
  if (!isObject(json) || !Number.isInteger(version) || Number(version) < 1) return json;

  let record = json;
  for (const [from, upgrade] of UPGRADES) if (Number(version) <= from) record = upgrade(record);
  return { ...record, schemaVersion: RECORD_SCHEMA_VERSION };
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
  return { ...withSeats(old, (seat) => ({ ...seat, ...added })), uninstall: null };
}

/** Upgrades a record from schema 2 to schema 3, which adds fields for operator commands, updates and archives. */
function from2(old: Fields): Fields {
  const added = { paused: null };
  return {
    ...withSeats(old, (seat) => ({ ...seat, ...added })),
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
  return { ...old, ...noRecoveryFields() };
}

/** Upgrades a record from schema 5 to schema 6, which adds optional fields and drops the outage's `generation`. */
function from5(old: Fields): Fields {
  if (!isObject(old['outage'])) return old;
  const { generation: _, ...outage } = old['outage'];
  return { ...old, outage };
}

/** Upgrades a record from schema 10 to schema 11. Its uninstall has no proof that the last writes are archived. */
function from10(stored: Fields): Fields {
  const old = withoutStandIn(stored);
  const { uninstall, seats } = old;
  if (!isObject(uninstall) || uninstall['confirmed'] !== true) return old;

  const state = Array.isArray(seats) && seats.length === 0 ? 'stopped' : 'open';
  return { ...old, uninstall: { ...uninstall, lastWrites: { state, revision: null } } };
}

/** Up to schema 10, a resize has a timer for a lost member's replacement. */
function withoutStandIn(old: Fields): Fields {
  if (!isObject(old['scaling'])) return old;
  const { standInMs: _, ...scaling } = old['scaling'];
  return { ...old, scaling };
}

/** An earlier release can take over for as long as the record needs none of the later fields. */
function inOldestSchema(record: ClusterRecord): Fields {
  if (needsSchema12(record)) return record;

  const { firstUser: _, ...rest } = record;
  return needsSchema11(rest) ? { ...rest, schemaVersion: 11 } : inSchema10(rest);
}

function needsSchema12(record: ClusterRecord): boolean {
  // Release 0.10 would launch every member as the first user.
  return [record, record.rollout?.target, ...seatsOf(record)].some((part) => part?.user !== undefined);
}

function needsSchema11(record: ClusterRecord): boolean {
  // Release 0.9 would remove the healthy members whose numbers are beyond the size.
  if ((record.slots ?? record.scaling?.slots) !== undefined) return true;
  // Release 0.9 would go on with an update that an alarm has stopped.
  if (record.rollout?.step?.alarms !== undefined) return true;
  // Release 0.9 would destroy writes that are not archived.
  return record.uninstall?.confirmed === true;
}

/** Release 0.9 reads this, and requires `standInMs`. */
function inSchema10(record: ClusterRecord): Fields {
  return { ...record, schemaVersion: 10, scaling: record.scaling && { ...record.scaling, standInMs: 0 } };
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
