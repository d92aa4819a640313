import { describe, expect, it } from 'vitest';
import { withSeatsFromOffers } from '../../../src/framework/adoption/seats-found-in-offers.ts';
import { ownershipOf, reservationLabels } from '../../../src/framework/mesos/labels.ts';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import type { Offer } from '../../../src/mesos/wire.ts';
import {
  type ClusterRecord,
  idleRecordFields,
  newEpoch,
} from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { offer, ROLE, RUN, record, seat } from '../fixtures.ts';
import { RECOVERY_REPORT } from '../sample-recovery.ts';

/** Builds an offer that contains a seat's unused reservation. */
function offerOf(owned: Seat, cluster = 'cluster-1'): Offer {
  const owner = ownershipOf(owned, { framework: 'etcd', cluster, epoch: 1 });
  const labels = reservationLabels(owner, owned);
  const reservations = [{ type: 'DYNAMIC' as const, role: ROLE, labels }];
  const { resources } = offer({ ports: [{ begin: 31_000, end: 31_002 }], reservations });
  const volume = {
    persistence: { id: owned.volumeId },
    volume: { mode: 'RW' as const, container_path: 'etcd-volume' },
  };
  return offer({
    more: resources.map((one) => (one.name === 'disk' ? { ...one, disk: volume } : one)),
  });
}

const known = seat({ id: 'etcd-1-seat', slot: 'etcd-1' });
const preparing = (changes: Partial<ClusterRecord> = {}): ClusterRecord =>
  record({
    epoch: newEpoch({ number: 1, attempt: 2, token: 'token-2', openedAtMs: 0 }),
    seats: [{ ...known, data: { epoch: 1, attempt: 2, started: false, memberId: null, floor: null } }],
    ...changes,
  });
const recordAfter = (before: ClusterRecord, ...offers: readonly Offer[]): ClusterRecord =>
  recordAfterForgetting([], before, ...offers);

function recordAfterForgetting(
  forgotten: readonly string[],
  before: ClusterRecord,
  ...offers: readonly Offer[]
): ClusterRecord {
  const input = {
    record: before,
    offers: agentOffersOf(offers, ROLE),
    forgotten,
    pinned: RUN,
    resources: { cpus: 2, memMb: 300, diskMb: 1 },
    wallMs: 5,
  };
  return withSeatsFromOffers(input, true);
}

describe('an offered seat of a cluster that is being formed', () => {
  it('triggers adoption if the seat is missing from the cluster record', () => {
    const found = recordAfter(preparing(), offerOf(seat()));
    expect(found.epoch).toMatchObject({ phase: 'adopting', source: { kind: 'adopted' }, number: 1 });
    expect(found.seats.map(({ id, data }) => [id, data])).toEqual([
      ['etcd-1-seat', null],
      ['etcd-0-seat', null],
    ]);
  });

  it('changes nothing if the record has it, or it belongs to another cluster', () => {
    const before = preparing();
    expect(recordAfter(before, offerOf(known), offerOf(seat(), 'another'))).toBe(before);
  });

  it('changes nothing if it was abandoned earlier and its agent has returned', () => {
    const before = preparing();
    expect(recordAfterForgetting([seat().id], before, offerOf(seat()))).toBe(before);
  });

  it('changes nothing while the service is being uninstalled', () => {
    const uninstall = { askedAtMs: 0, by: 'operator', confirmed: true, skipped: [] } as const;
    const before = preparing({ ...idleRecordFields(), uninstall: { ...uninstall, skipped: [] } });
    expect(recordAfter(before, offerOf(seat()))).toBe(before);
  });
});

describe('an unknown volume of an epoch that a recovery has ended', () => {
  const recovered = record({
    epoch: { ...record().epoch, number: 2, phase: 'formed' },
    recoveries: [RECOVERY_REPORT],
  });

  it('is examined, even if the record once had it', () => {
    const { oldDisks } = recordAfterForgetting([seat().id], recovered, offerOf(seat()));
    expect(oldDisks).toMatchObject([{ state: 'unread' }]);
  });

  it('gets a member’s resources if it has given up its own', () => {
    const whole = offerOf(seat());
    const vacated = { ...whole, resources: whole.resources.filter(({ name }) => name === 'disk') };
    expect(recordAfter(recovered, vacated).oldDisks).toMatchObject([
      { seat: { ports: seat().ports, resources: { cpus: 2, memMb: 300 } } },
    ]);
  });
});
