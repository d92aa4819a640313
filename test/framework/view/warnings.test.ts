import { describe, expect, it } from 'vitest';
import { recordChanges } from '../../../src/framework/view/activities.ts';
import { concentrationsOf, quotaWarningsOf } from '../../../src/framework/view/warnings.ts';
import type { PublishedMember } from '../../../src/protocol/api/view.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { record, seat } from '../fixtures.ts';

function inZones(
  size: number,
  zones: readonly (string | null)[],
  changes: Partial<Seat> = {},
): ClusterRecord {
  const seats = zones.map((zone, at) =>
    seat({ id: `seat-${at}`, slot: `etcd-${at}`, hostname: `agent-${at}`, zone, ...changes }),
  );
  return record({ size, seats });
}

const codesOf = (ours: ClusterRecord): readonly string[] => concentrationsOf(ours).map(({ code }) => code);

describe('the warning about a majority in one zone or host', () => {
  it.each([
    [3, ['z1', 'z2', 'z3'], []],
    [3, ['z1', 'z1', 'z2'], ['zone-holds-majority']],
    [3, ['z1'], []],
    [5, ['z1', 'z1', 'z2', 'z2', 'z3'], []],
    [5, ['z1', 'z1', 'z1', 'z2', 'z2'], ['zone-holds-majority']],
    [3, [null, null, null], []],
    [1, ['z1'], []],
  ] as const)('for %i members in %j: %j', (size, zones, codes) => {
    expect(codesOf(inZones(size, zones))).toEqual(codes);
  });

  it('also covers hosts, and includes the member counts', () => {
    expect(concentrationsOf(inZones(3, [null, null], { hostname: 'agent-1' }))).toEqual([
      {
        code: 'host-holds-majority',
        message: 'host agent-1 has 2 of 3 members, so its failure would break the quorum',
      },
    ]);
  });

  it('does not count abandoned seats', () => {
    const lost = { lost: { cause: 'agent-gone', message: 'gone' } } as const;
    expect(codesOf(inZones(3, ['z1', 'z1'], lost))).toEqual([]);
  });

  it('is in the activity log when it starts and when it ends', () => {
    const spread = inZones(3, ['z1', 'z2', 'z3']);
    const crowded = inZones(3, ['z1', 'z1', 'z3']);
    expect(recordChanges(spread, crowded)).toEqual([
      {
        slot: null,
        text: 'one zone or host has a majority of the members',
        reason: 'zone z1 has 2 of 3 members, so its failure would break the quorum',
      },
    ]);
    expect(recordChanges(crowded, crowded)).toEqual([]);
    expect(recordChanges(crowded, spread)).toMatchObject([
      { text: expect.stringContaining('no longer') as string },
    ]);
  });
});

const HOUR_MS = 3_600_000;

function warningsAt(percent: number, uncompactedHours: number): readonly string[] {
  const member = { slot: 'etcd-0', dbSizeInUseBytes: percent * 1000, quotaBytes: 100_000 } as PublishedMember;
  return quotaWarningsOf([member], uncompactedHours * HOUR_MS).map(
    ({ code, message }) => `${code}: ${message}`,
  );
}

describe('the warning about the quota', () => {
  it('is raised early if the history is not compacted, and suggests auto-compaction', () => {
    expect(warningsAt(49, 100)).toEqual([]);
    expect(warningsAt(50, 23)).toEqual([]);
    expect(warningsAt(50, 30)).toEqual([
      'history-not-compacted: etcd-0 uses 50 % of its quota, and its history has not been compacted for 30 hours. ' +
        'Set --auto-compaction-retention',
    ]);
  });

  it('is always raised at 80 %', () => {
    const text =
      'nearly-full: etcd-0 uses 80 % of its quota (etcd rejects writes at 100 %; see etcd-mesos space)';
    expect(warningsAt(79, 0)).toEqual([]);
    expect(warningsAt(80, 0)).toEqual([text]);
    expect(warningsAt(80, 30)).toEqual([
      `${text}, and its history has not been compacted for 30 hours. Set --auto-compaction-retention`,
    ]);
  });
});
