import { describe, expect, it } from 'vitest';
import { etcdOptions } from '../../../src/protocol/launch.ts';
import { RECORD_SCHEMA_VERSION } from '../../../src/protocol/record/cluster-record.ts';
import type { Rollout } from '../../../src/protocol/record/open-changes.ts';
import { parseRecord, serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { record, seat } from '../../framework/fixtures.ts';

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

const ROLLOUT: Rollout = {
  id: 'rollout-1',
  target: {
    artifact: 'checkout',
    etcd: etcdOptions.parse({}),
    resources: { cpus: 1, memMb: 512, diskMb: 1024 },
  },
  scope: 'all',
  by: 'alice',
  openedAtMs: 1,
  canary: 'held',
  forced: false,
  step: { slot: 'etcd-0', seat: 'seat-1', waitedMs: 5 },
  noRoom: [],
  steadyMs: 0,
  failed: { slot: 'etcd-0', message: 'it did not serve', atMs: 2 },
};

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

  it('is written in the oldest schema that can contain it', () => {
    const at = (changes: Parameters<typeof record>[0]): unknown =>
      JSON.parse(new TextDecoder().decode(serializeRecord(record(changes))));
    expect(at({ seats: [seat()] })).toEqual(asSchema2());
    const leaving = seat({ lost: { cause: 'moved', message: 'm' } });
    const paused = { by: 'alice', atMs: 1 };
    for (const changes of [
      { sizeOption: 5 },
      { scaling: { from: 5, by: 'alice', atMs: 1, waitedMs: 0, standInMs: 0 } },
      { seats: [seat({ paused })] },
      { leaving: [{ seat: leaving, reason: 'r', sinceMs: 1 }] },
      { rollout: ROLLOUT },
      {
        space: {
          round: null,
          relief: null,
          hashes: null,
          disarm: { alarm: 'NOSPACE' as const, by: 'alice', waitedMs: 0 },
        },
      },
      { archive: { id: 'archive-1', place: '/mnt/archive', made: false } },
      { upgradeFull: { rollout: 'rollout-1', etcd: '3.5.30', atMs: 1 } },
      { plans: { paused: [{ plan: 'recovery' as const, ...paused }], forced: [] } },
    ]) {
      expect(at(changes)).toMatchObject({ schemaVersion: 3 });
      expect(at(changes)).not.toHaveProperty('cancelledUninstall');
      expect(parseRecord(serializeRecord(record(changes)))).toEqual(record(changes));
    }
    // Without this field, an older release would treat SDK_UNINSTALL as a new request.
    const cancelled = { cancelledUninstall: paused };
    expect(at(cancelled)).toMatchObject({ schemaVersion: 4 });
    expect(parseRecord(serializeRecord(record(cancelled)))).toEqual(record(cancelled));
    expect(at({ authentication: true })).toMatchObject({ schemaVersion: 5, authentication: true });
  });

  it('remembers the kept old data of an adopted cluster, which has no recovery reports', () => {
    const adopted = record({ keptOldData: [seat().id] });
    expect(parseRecord(serializeRecord(adopted))).toEqual(adopted);
  });

  it('stores withoutSeatMs in the waitedMs field that earlier releases use', () => {
    const formed = { ...record().epoch, phase: 'formed' as const, clusterId: 'c1' };
    const waiting = record({ epoch: { ...formed, withoutSeatMs: 7 } });
    const bytes = serializeRecord(waiting);
    const { epoch } = JSON.parse(new TextDecoder().decode(bytes));
    expect(epoch).toMatchObject({ waitedMs: 7 });
    expect(epoch).not.toHaveProperty('withoutSeatMs');
    expect(parseRecord(bytes)).toEqual(waiting);
    const preparing = record({ epoch: { ...record().epoch, waitedMs: 7 } });
    expect(parseRecord(serializeRecord(preparing))).toEqual(preparing);
  });

  it.each([
    ['a list instead of an object', []],
    ['seats that are not a list', { ...asSchema1(), seats: 7 }],
    ['a leaving seat that is not an object', { ...asSchema1(), leaving: [3] }],
    ['an unknown field', { ...asSchema1(), uninstalling: true }],
  ])('with %s is rejected', (_what, value) => {
    expect(() => parseRecord(bytesOf(value))).toThrow(expect.objectContaining({ code: 'corrupt' }));
  });

  it('with a newer schema is rejected', () => {
    const newer = { ...record(), schemaVersion: RECORD_SCHEMA_VERSION + 1 };
    expect(() => parseRecord(bytesOf(newer))).toThrow(expect.objectContaining({ code: 'newer-schema' }));
  });
});
