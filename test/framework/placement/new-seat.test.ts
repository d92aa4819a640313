import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { SchedulerConfig } from '../../../src/framework/config.ts';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import type { Match } from '../../../src/framework/placement/match-offers.ts';
import { describeRequirements } from '../../../src/framework/placement/offer-requirements.ts';
import { offeredSeats } from '../../../src/framework/placement/offered-seats.ts';
import { parseEvent } from '../../../src/mesos/parse-event.ts';
import type { Offer, Resource } from '../../../src/mesos/wire.ts';
import type { Want } from '../../../src/reconcile/decision.ts';
import { CONFIG, offer, ROLE, record, seat } from '../fixtures.ts';
import { amount, launchedOn, match, membersWanted, operationsOf, reservedBy } from './matching.ts';

const wants = membersWanted(3);

describe('a new seat', () => {
  const mount = (root: string, value: number, more: Partial<Resource> = {}): Resource => ({
    name: 'disk',
    type: 'SCALAR',
    scalar: { value },
    allocation_info: { role: ROLE },
    disk: { source: { type: 'MOUNT', mount: { root } } },
    ...more,
  });
  const placedWith = (changes: Partial<SchedulerConfig>, list: readonly Offer[], ours = record()): Match =>
    match(wants.slice(0, 1), list, { record: ours, config: { ...CONFIG, ...changes } });
  const why = (result: Match) => result.judged.map(({ requirements }) => describeRequirements(requirements));
  const onMount = { storage: { kind: 'persistent', diskType: 'mount', wal: null } } as const;

  it('gets the smallest MOUNT disk that is large enough, and no part of the root disk', () => {
    const list = [offer({ more: [mount('/d1', 5000), mount('/d2', 1024), mount('/d3', 1000)] })];
    const result = placedWith(onMount, list);
    const disks = operationsOf(result).flatMap((operation) =>
      operation.type === 'RESERVE'
        ? operation.reserve.resources.filter(({ name }) => name === 'disk')
        : operation.type === 'CREATE'
          ? operation.create.volumes
          : [],
    );
    expect(disks.map(({ scalar, disk }) => [scalar?.value, disk])).toEqual([
      [1024, { source: { type: 'MOUNT', mount: { root: '/d2' } } }],
      [
        1024,
        {
          source: { type: 'MOUNT', mount: { root: '/d2' } },
          persistence: { id: 'etcd-0-fresh', principal: 'etcd-principal' },
          volume: { mode: 'RW', container_path: 'etcd-volume' },
        },
      ],
    ]);
    expect(why(placedWith(onMount, [offer({ more: [mount('/d3', 1000)] })]))).toEqual([
      'MOUNT disk: 1024 MB needed, 1000 MB free, 24 MB missing',
    ]);
    const taken = mount('/d1', 5000, {
      disk: { source: { type: 'MOUNT', mount: { root: '/d1' } }, persistence: { id: 'another' } },
    });
    expect(placedWith(onMount, [offer({ more: [taken] })]).accepts).toEqual([]);
  });

  it('is found again by the volume on its MOUNT disk, and released with the disk’s source', () => {
    const placed = placedWith(onMount, [offer({ more: [mount('/d1', 5000)] })]);
    const back = offer({ id: 'O2', cpus: 0, mem: 0, more: reservedBy(placed) });
    const [seatId = ''] = placed.record.seats.map(({ id }) => id);
    expect(offeredSeats(agentOffersOf([back], ROLE), placed.record, ROLE).get(seatId)).toEqual({
      volume: true,
      complete: true,
    });
    const leaving = placed.record.seats.map((one) => ({ seat: one, reason: 'r', sinceMs: 0 }));
    const want: Want = { kind: 'release', seat: seatId, reason: 'r' };
    const [destroy, unreserve] = operationsOf(
      match([want], [back], { record: { ...placed.record, seats: [], leaving } }),
    );
    expect(destroy?.type === 'DESTROY' ? destroy.destroy.volumes[0]?.disk?.source : null).toEqual({
      type: 'MOUNT',
      mount: { root: '/d1' },
    });
    const disks = unreserve?.type === 'UNRESERVE' ? unreserve.unreserve.resources : [];
    expect(disks.find(({ name }) => name === 'disk')?.disk).toEqual({
      source: { type: 'MOUNT', mount: { root: '/d1' } },
    });
  });

  const withLog = {
    storage: { kind: 'persistent', diskType: 'root', wal: { diskMb: 512, diskType: 'root' } },
  } as const;

  it('can have a separate WAL volume, and needs both volumes for a relaunch', () => {
    const placed = placedWith(withLog, [offer()]);
    const create = operationsOf(placed).find((operation) => operation.type === 'CREATE');
    const volumes = create?.type === 'CREATE' ? create.create.volumes : [];
    expect(
      volumes.map(({ scalar, disk }) => [scalar?.value, disk?.persistence?.id, disk?.volume?.container_path]),
    ).toEqual([
      [512, 'etcd-0-fresh-wal', 'etcd-wal'],
      [1024, 'etcd-0-fresh', 'etcd-volume'],
    ]);
    expect(placed.record.seats[0]?.wal).toEqual({ volumeId: 'etcd-0-fresh-wal', diskMb: 512 });
    const whole = reservedBy(placed);
    const seen = (more: readonly Resource[]) =>
      offeredSeats(agentOffersOf([offer({ id: 'O2', cpus: 0, more })], ROLE), placed.record, ROLE).get(
        'etcd-0-fresh',
      );
    expect(seen(whole)).toEqual({ volume: true, complete: true });
    const logBare = whole.map((one) =>
      one.disk?.persistence?.id === 'etcd-0-fresh-wal' ? (({ disk: _, ...rest }) => rest)(one) : one,
    );
    expect(seen(logBare)).toEqual({ volume: false, complete: false });
    const noLog = whole.filter((one) => one.disk?.persistence?.id !== 'etcd-0-fresh-wal');
    expect(seen(noLog)).toEqual({ volume: true, complete: false });
  });

  it('needs enough disk space for both the database and the WAL', () => {
    const both = {
      storage: { kind: 'persistent', diskType: 'mount', wal: { diskMb: 512, diskType: 'mount' } },
    } as const;
    const roots = (result: Match) =>
      operationsOf(result).flatMap((operation) =>
        operation.type === 'CREATE'
          ? operation.create.volumes.map(({ disk }) => disk?.source?.mount?.root)
          : [],
      );
    const small = [mount('/big', 4000), mount('/small', 600)];
    expect(roots(placedWith(both, [offer({ more: small })]))).toEqual(['/small', '/big']);
    expect(why(placedWith(both, [offer({ more: [mount('/big', 4000)] })]))).toEqual([
      'disk and log disk: needed room for both volumes, offered room for only one',
    ]);
    expect(why(placedWith(withLog, [offer({ disk: 1200 })]))[0]).toContain('disk and log disk');
  });

  it('gets the fixed ports, or reports which are unavailable', () => {
    const ports = { peer: 2380, client: 2379, supervisor: null };
    const list = [
      offer({
        ports: [
          { begin: 2379, end: 2380 },
          { begin: 31_000, end: 31_000 },
        ],
      }),
    ];
    const placed = placedWith({ ports }, list);
    expect(placed.record.seats[0]?.ports).toEqual({ peer: 2380, client: 2379, supervisor: 31_000 });
    expect(amount(launchedOn(placed), 'ports')).toBe(3);
    expect(
      why(
        placedWith({ ports }, [
          offer({
            ports: [
              { begin: 2379, end: 2379 },
              { begin: 31_000, end: 31_009 },
            ],
          }),
        ]),
      ),
    ).toEqual(['port 2380: needed a free port, offered none']);
    const old = seat({
      ports: { peer: 2380, client: 1, supervisor: 2 },
      lost: { cause: 'data', message: 'd' },
    });
    expect(why(placedWith({ ports }, list, record({ seats: [old] })))).toEqual([
      'port 2380: needed a free port, offered a port that another member uses',
    ]);
  });

  it('reserves nothing if the data is in the sandbox', () => {
    const storage = { kind: 'sandbox', diskType: 'root', wal: null } as const;
    const placed = placedWith({ storage }, [offer()]);
    expect(operationsOf(placed).map(({ type }) => type)).toEqual(['LAUNCH']);
    const resources = launchedOn(placed);
    expect(resources.map(({ name }) => name)).toEqual(['cpus', 'mem', 'disk', 'ports']);
    expect(resources.every((one) => one.reservations === undefined && one.disk === undefined)).toBe(true);
    expect(placed.record.seats[0]).toMatchObject({ storage: 'sandbox', nameShare: null, wal: null });
  });

  it('only uses agents with a reservation for the parent role, and prefers to refine that reservation', () => {
    const role = 'slave_public/etcd-role';
    const framework = { ...CONFIG.framework, role, preReservedRole: 'slave_public' };
    const above = [{ type: 'STATIC', role: 'slave_public' }] as const;
    expect(why(placedWith({ framework }, [offer()]))).toEqual([
      'reservation: needed resources reserved for role slave_public, offered nothing',
    ]);
    const cpus = { name: 'cpus', type: 'SCALAR', scalar: { value: 1 }, reservations: above } as const;
    const partly = placedWith({ framework }, [offer({ more: [cpus] })]);
    const reserve = operationsOf(partly).find((operation) => operation.type === 'RESERVE');
    const stacks = reserve?.type === 'RESERVE' ? reserve.reserve.resources : [];
    expect(
      stacks.map(({ name, reservations = [] }) => [name, ...reservations.map((one) => one.role)]),
    ).toEqual([
      ['cpus', 'slave_public', role],
      ['cpus', 'slave_public', role],
      ['mem', role],
      ['mem', role],
      ['disk', role],
      ['ports', role],
    ]);
    const theirs = {
      ...cpus,
      reservations: [
        { type: 'DYNAMIC', role: 'slave_public', labels: { labels: [{ key: 'a', value: 'b' }] } },
      ],
    } as const;
    expect(placedWith({ framework }, [offer({ more: [theirs] })]).accepts).toEqual([]);
  });
});

describe('the offers of a real master (trace 18)', () => {
  const trace = readFileSync(
    new URL('../../data/mesos-traces/18-mount-disks-zones-and-prereserved-roles.jsonl', import.meta.url),
    'utf8',
  );
  const lines = trace.trim().split('\n');
  const event = lines.map((line) => JSON.parse(line) as { event?: { type: string; offers: object } });
  const [recorded] = event.flatMap((line) => (line.event?.type === 'OFFERS' ? [line.event] : []));
  const parsed = parseEvent(new TextEncoder().encode(JSON.stringify(recorded)));
  const list = parsed.type === 'OFFERS' ? parsed.offers.offers : [];
  const ofRole = (role: string) => list.filter((one) => one.allocation_info?.role === role);

  it('show a MOUNT disk with all fields of the resource', () => {
    const [offered] = agentOffersOf(ofRole('etcd'), 'etcd');
    expect(offered?.mounts).toEqual([
      {
        resource: ofRole('etcd')[0]?.resources.find(({ disk }) => disk !== undefined),
        reservations: [],
        sizeMb: 5000,
      },
    ]);
    expect(offered?.pools).toMatchObject([{ cpus: 4, mem: 4096, disk: 10_240 }]);
  });

  it('make a role’s reservations available to its child roles, but not to unrelated roles', () => {
    const reserved = ofRole('storage');
    expect(agentOffersOf(reserved, 'storage/etcd')[0]?.pools).toMatchObject([
      { cpus: 1, reservations: [{ type: 'STATIC', role: 'storage' }] },
    ]);
    expect(agentOffersOf(reserved, 'storages')[0]?.pools).toEqual([]);
    expect(agentOffersOf(reserved, 'etcd')[0]?.pools).toEqual([]);
  });
});
