import { expect, test } from 'vitest';
import { nextEndpointView } from '../../../src/framework/view/endpoint-view.ts';
import { publishedEndpointsOf } from '../../../src/framework/view/published-view.ts';
import { endpointViewSchema } from '../../../src/protocol/api/endpoint-view.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Disruption, Intent } from '../../../src/protocol/record/open-changes.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { CONFIG, record, seat } from '../fixtures.ts';

function at(index: number, changes: Partial<Seat> = {}, epoch = 1): Seat {
  const data = { epoch, attempt: 1, started: true, memberId: `${index}`, floor: null };
  return seat({ id: `s${index}`, slot: `etcd-${index}`, host: `10.0.0.${index}`, data, ...changes });
}

function formed(changes: Partial<ClusterRecord> = {}, number = 1): ClusterRecord {
  const epoch = { ...record().epoch, number, phase: 'formed' as const, clusterId: `c${number}` };
  return record({ epoch, seats: [at(0), at(1), at(2)], ...changes });
}

const first = nextEndpointView(null, formed(), CONFIG.framework);
const after = (next: ClusterRecord) => nextEndpointView(first, next, CONFIG.framework);

test('the stored record alone gives a complete view, whose counter moves only when the view changes', () => {
  expect(endpointViewSchema.parse(first)).toMatchObject({
    epoch: 1,
    clusterId: 'c1',
    counter: 1,
    members: { length: 3 },
  });
  expect(after(formed({ seats: [at(0, { absentMs: 5 }), at(1), at(2)] }))).toBe(first);
  expect(after(formed({ seats: [at(0), at(1), at(3)] }))?.counter).toBe(2);
});

test('there is no view before the cluster has formed, and never an empty one', () => {
  expect(nextEndpointView(null, record({ seats: [at(0)] }), CONFIG.framework)).toBeNull();
  expect(after(formed({ seats: [] }))).toBe(first);
});

test('seats without data of the current epoch are left out', () => {
  const view = after(formed({ seats: [at(0, {}, 2), at(1), at(2, { data: null })] }, 2));
  expect(view).toMatchObject({ epoch: 2, clusterId: 'c2', members: [{ seat: 's0' }] });
});

test('a member drains while it is moved, paused or interrupted, but not while it gives up leadership', () => {
  const seats = [
    at(0, { lost: { cause: 'moved', message: 'asked' } }),
    at(1, { paused: { by: 'ops', atMs: 1 } }),
    at(2),
  ];
  const draining = (kind: Disruption['kind']) =>
    after(formed({ seats, disruption: { kind, seat: 's2' } as Disruption }))?.members.map(
      (member) => member.draining,
    );
  expect([draining('defragment'), draining('move-leader')]).toEqual([
    [true, true, true],
    [true, true, false],
  ]);
});

test.for([
  ['defragment', null, [undefined, true]],
  ['defragment', { by: 'ops', atMs: 1 }, [undefined, undefined]],
  ['restart', null, [undefined, undefined]],
] as const)(
  'streams may stay only if a defragmentation is the sole cause: %s, %o',
  ([kind, paused, marks]) => {
    const record = formed({
      seats: [at(0), at(1, { paused })],
      disruption: { kind, seat: 's1' } as Disruption,
    });
    expect(after(record)?.members.map(({ defragmenting }) => defragmenting)).toEqual(marks);
  },
);

test('a scheduler that has just started does not publish a learner as an endpoint', () => {
  const ours = formed({ seats: [at(0), at(1), at(2), at(3)], intent: { add: { seat: 's3' } } as Intent });
  const endpoints = publishedEndpointsOf({
    record: ours,
    observation: null,
    decision: null,
    endpointView: first,
  });
  expect(endpoints?.client.map((url) => URL.parse(url)?.hostname)).toEqual([
    '10.0.0.0',
    '10.0.0.1',
    '10.0.0.2',
  ]);
});
