import { describe, expect, it } from 'vitest';
import { RECORD_SCHEMA_VERSION } from '../../../src/protocol/record/cluster-record.ts';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { record, seat } from '../../framework/fixtures.ts';
import { OUTAGE } from '../../framework/sample-recovery.ts';

const bytesOf = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

function asSchema2(): Record<string, unknown> {
  const {
    sizeOption: _o,
    scaling: _s,
    disruption: _d,
    rollout: _r,
    plans: _p,
    space: _x,
    archive: _h,
    upgradeFull: _u,
    cancelledUninstall: _c,
    authentication: _a,
    outage: _g,
    recovery: _v,
    recoveries: _i,
    oldDisks: _k,
    keptOldData: _e,
    automaticAtMs: _m,
    epoch: { withoutSeatMs: _w, ...epoch },
    ...rest
  } = record();
  const { paused: _, ...old } = seat();
  return { ...rest, epoch, schemaVersion: 2, seats: [old] };
}

function asSchema1(): Record<string, unknown> {
  const { uninstall: _u, ...rest } = asSchema2();
  const [newSeat] = rest['seats'] as Record<string, unknown>[];
  const {
    storage: _s,
    wal: _w,
    nameShare: _n,
    nameTask: _t,
    region: _r,
    attributes: _a,
    ...old
  } = newSeat ?? {};
  return {
    ...rest,
    schemaVersion: 1,
    seats: [old],
    leaving: [{ seat: { ...old, id: 'etcd-0-old' }, reason: 'replaced', sinceMs: 1 }],
  };
}

describe('a stored record', () => {
  it('is the same after writing and reading', () => {
    const written = record({ seats: [seat()] });
    expect(parseRecord(serializeRecord(written))).toEqual(written);
  });

  it('with schema 1 gets persistent seats without name tasks', () => {
    const migrated = parseRecord(bytesOf(asSchema1()));
    expect(migrated).toEqual(
      record({
        seats: [seat()],
        leaving: [{ seat: seat({ id: 'etcd-0-old' }), reason: 'replaced', sinceMs: 1 }],
      }),
    );
  });

  it('with schema 2 is migrated with no operations in progress', () => {
    expect(parseRecord(bytesOf(asSchema2()))).toEqual(record({ seats: [seat()] }));
  });

  it('is written in schema 10, which release 0.9 reads, and loses no field', () => {
    const written = record({
      seats: [seat()],
      epoch: { ...record().epoch, voters: [seat().id] },
      outage: { ...OUTAGE, stopped: { a: { kind: 'leaderless', atMs: 2 } } },
      defragmentNotBeforeMs: 7,
    });
    const bytes = serializeRecord(written);

    expect(JSON.parse(new TextDecoder().decode(bytes))).toEqual({ ...written, schemaVersion: 10 });
    expect(parseRecord(bytes)).toEqual(written);
  });

  it('with schema 5 loses the generation of its outage', () => {
    const stored = { ...record(), schemaVersion: 5, outage: { ...OUTAGE, generation: 3 } };
    expect(parseRecord(bytesOf(stored))).toEqual(record({ outage: OUTAGE }));
  });

  it.each([6, 7, 8, 9])('with schema %i is read as it is', (schemaVersion) => {
    const written = record({ seats: [seat()] });
    expect(parseRecord(bytesOf({ ...written, schemaVersion }))).toEqual(written);
  });

  it('remembers the kept old data of an adopted cluster, which has no recovery reports', () => {
    const adopted = record({ keptOldData: [seat().id] });
    expect(parseRecord(serializeRecord(adopted))).toEqual(adopted);
  });

  it('with schema 2 has withoutSeatMs in the waitedMs of a formed epoch', () => {
    const old = asSchema2();
    const epochIn = (phase: string) =>
      parseRecord(bytesOf({ ...old, epoch: { ...(old['epoch'] as object), phase, waitedMs: 7 } })).epoch;
    expect(epochIn('formed')).toMatchObject({ waitedMs: 0, withoutSeatMs: 7 });
    expect(epochIn('preparing')).toMatchObject({ waitedMs: 7, withoutSeatMs: 0 });
  });

  it.each([
    ['a list instead of an object', []],
    ['seats that are not a list', { ...asSchema1(), seats: 7 }],
    ['a leaving seat that is not an object', { ...asSchema1(), leaving: [3] }],
    ['schema 0', { ...record(), schemaVersion: 0 }],
    ['an unknown field', { ...asSchema1(), uninstalling: true }],
  ])('with %s is rejected', (_what, value) => {
    expect(() => parseRecord(bytesOf(value))).toThrow(expect.objectContaining({ code: 'corrupt' }));
  });

  it('with a newer schema is rejected', () => {
    const newer = { ...record(), schemaVersion: RECORD_SCHEMA_VERSION + 1 };
    expect(() => parseRecord(bytesOf(newer))).toThrow(expect.objectContaining({ code: 'newer-schema' }));
  });
});

describe('a record with an uninstall', () => {
  const uninstall = { askedAtMs: 1, by: 'operator', confirmed: true, skipped: [] as string[] } as const;

  it.each([
    ['open', [seat()]],
    ['stopped', []],
  ])('that release 0.9 has begun is checked from the state %s', (state, seats) => {
    const stored = { ...record(), schemaVersion: 10, seats, uninstall };

    expect(parseRecord(bytesOf(stored)).uninstall).toEqual({
      ...uninstall,
      lastWrites: { state, revision: null },
    });
  });

  it('is closed to release 0.9 only once it is confirmed, and is read back as it was', () => {
    const versionOf = (bytes: Uint8Array): number =>
      JSON.parse(new TextDecoder().decode(bytes)).schemaVersion;
    const confirmed = serializeRecord({ ...record(), uninstall });
    const asked = serializeRecord({ ...record(), uninstall: { ...uninstall, confirmed: false } });

    expect([versionOf(confirmed) > 10, versionOf(asked) > 10]).toEqual([true, false]);
    expect(parseRecord(confirmed).uninstall).toEqual(uninstall);
  });
});
