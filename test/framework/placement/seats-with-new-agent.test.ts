import { describe, expect, it } from 'vitest';
import { ownershipOf, reservationLabels } from '../../../src/framework/mesos/labels.ts';
import { EMPTY_VIEW, reduceView } from '../../../src/framework/mesos/mesos-view.ts';
import { observe } from '../../../src/framework/observe.ts';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import { withNewAgents } from '../../../src/framework/placement/seats-with-new-agent.ts';
import type { Offer, Resource } from '../../../src/mesos/wire.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { NO_RESULTS } from '../../../src/reconcile/recovery/requests.ts';
import { type OfferShape, offer, ROLE, record, seat } from '../fixtures.ts';

/** The reservation of a seat, offered by a new agent at its address. */
function offerOf(
  owned: Seat,
  { volumes = [owned.volumeId], ...shape }: OfferShape & { volumes?: string[] },
): Offer {
  const owner = ownershipOf(owned, { framework: 'etcd', cluster: 'cluster-1', epoch: 1 });
  const reservations = [{ type: 'DYNAMIC' as const, role: ROLE, labels: reservationLabels(owner, owned) }];
  const rest = offer({
    cpus: owned.resources.cpus,
    mem: owned.resources.memMb,
    disk: 0,
    ports: [{ begin: 31_000, end: 31_002 }],
    reservations,
  });
  const disks = (volumes.length === 0 ? [null] : volumes).map(
    (id): Resource => ({
      name: 'disk',
      type: 'SCALAR',
      scalar: { value: 1024 },
      allocation_info: { role: ROLE },
      reservations,
      ...(id === null
        ? {}
        : { disk: { persistence: { id }, volume: { mode: 'RW', container_path: 'etcd-volume' } } }),
    }),
  );
  const reserved = rest.resources.filter(({ name }) => name !== 'disk');
  return offer({ agent: 'S9', ...shape, more: [...reserved, ...disks] });
}

const nameTask = { task: 'etcd-0-client__one', launchedAtMs: 0 };
const movedBy = (before: ClusterRecord, ...offers: readonly Offer[]): ClusterRecord =>
  withNewAgents(before, agentOffersOf(offers, ROLE));

function seen(ours: ClusterRecord, ...offers: readonly Offer[]) {
  const event = { kind: 'event', event: { type: 'OFFERS', offers: { offers } } } as const;
  const view = reduceView(EMPTY_VIEW, event, { wallMs: 1, monotonicMs: 1 });
  const shared = {
    strays: [],
    members: new Map(),
    role: ROLE,
    wallMs: 1,
    monotonicMs: 1,
    elapsedMs: 1,
    freshId: 'one',
    archive: null,
    expiredRevision: null,
    revisions: [],
    upToDateAgesMs: new Map(),
    recovery: NO_RESULTS,
  };
  return observe({ record: ours, view, offers: agentOffersOf(offers, ROLE), ...shared }).mesos;
}

describe('a seat whose agent has a new ID', () => {
  it('is kept: its agent is not gone, and its member can be launched there', () => {
    const came = offerOf(seat(), { port: 5051 });
    const moved = movedBy(record({ seats: [seat({ nameTask })] }), came);
    expect(moved.seats).toEqual([seat({ agentId: 'S9', nameTask: null })]);
    const { agentsGone, offered } = seen(moved, came);
    expect([...agentsGone]).toEqual([]);
    expect(offered.get('etcd-0-seat')).toEqual({ volume: true, complete: true });
    expect(movedBy(moved, came)).toBe(moved);
  });

  it('is reused during adoption even if it was abandoned, because it has no replacement yet', () => {
    const before = record({ seats: [seat({ lost: { cause: 'agent-gone', message: 'gone' } })] });
    const adopting = { ...before, epoch: { ...before.epoch, phase: 'adopting' as const } };
    expect(movedBy(adopting, offerOf(seat(), {})).seats).toEqual([seat({ agentId: 'S9' })]);
  });

  it('is released on the new agent if it is leaving', () => {
    const leaving = [{ seat: seat(), reason: 'replaced', sinceMs: 0 }];
    const moved = movedBy(record({ leaving }), offerOf(seat(), {}));
    expect(moved.leaving[0]?.seat.agentId).toBe('S9');
  });

  it.each<[what: string, seat: Seat, shape: OfferShape & { volumes?: string[] }]>([
    ['has lost its volume', seat(), { volumes: [] }],
    ['has lost its WAL volume', seat({ wal: { volumeId: 'etcd-0-seat-wal', diskMb: 512 } }), {}],
    ['is at another address, where its peers do not find it', seat(), { ip: '10.0.0.9' }],
    ['was already abandoned', seat({ lost: { cause: 'agent-gone', message: 'gone' } }), {}],
    ['never had a volume', seat({ storage: 'sandbox' }), { volumes: [] }],
  ])('stays as it is if it %s', (_, before, shape) => {
    const lost = record({ seats: [before] });
    expect(movedBy(lost, offerOf(before, shape))).toBe(lost);
  });
});
