import { describe, expect, it } from 'vitest';
import { MembersError } from '../../../src/protocol/members-port.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { done } from '../fake-master.ts';
import { seat } from '../fixtures.ts';
import { agents, framework, identity, probe, reservationOf, seats, task, world } from './lost-record.ts';

describe('a cluster whose record was lost', () => {
  it('a running cluster is adopted with all its seats', async () => {
    const { found, run, serve, members } = world();
    found({});
    serve(seats);
    const { result } = await run();
    expect(result?.record).toMatchObject({
      cluster: 'cluster-1',
      framework: { name: 'etcd', id: 'framework-1' },
      epoch: { number: 1, phase: 'adopting', clusterId: null, source: { kind: 'adopted' } },
      leaving: [],
      intent: null,
    });
    expect(result?.record.seats).toEqual(
      seats.map((one) => ({
        ...one,
        launches: 2,
        launchedAtMs: expect.any(Number) as number,
        data: null,
      })),
    );
    expect([result?.isEmpty, members.orders.map(({ order }) => order.kind)]).toEqual([
      false,
      seats.map(() => 'fence'),
    ]);
  });

  it('is adopted with the ports and name task resources from its labels', async () => {
    const { found, run, serve } = world();
    const [first, ...others] = seats;
    const odd = seat({
      ...first,
      ports: { peer: 31_000, client: 31_007, supervisor: 31_003 },
      nameShare: { cpus: 0.01, memMb: 32 },
    });
    found({
      agents: { agents: agents([odd, ...others]) },
      tasks: { tasks: [odd, ...others].map((one) => task(one)) },
    });
    serve([odd, ...others]);
    const { ports, nameShare, resources } = (await run()).result?.record.seats[0] ?? {};
    expect({ ports, nameShare, resources }).toEqual({
      ports: odd.ports,
      nameShare: odd.nameShare,
      resources: odd.resources,
    });
  });

  it('is adopted with its name tasks, which are not mistaken for members', async () => {
    const { found, run, serve } = world();
    const named = seats.map((one) => ({ ...one, task: `${one.slot}-client__one` }));
    const [first, ...others] = seats as [Seat, ...Seat[]];
    found({
      agents: { agents: agents(seats) },
      tasks: {
        tasks: [...named, ...others].map((one) => task(one)),
        completed_tasks: [task(first, 'TASK_FAILED')],
      },
    });
    serve(others);
    const { seats: adopted = [] } = (await run()).result?.record ?? {};
    expect(adopted.map((one) => one.nameTask?.task)).toEqual(named.map((one) => one.task));
    expect(adopted.map((one) => one.task)).toEqual(seats.map((one) => one.task));
    expect(adopted.map((one) => one.taskEnd?.state)).toEqual(['TASK_FAILED', undefined, undefined]);
  });

  it('is adopted with the separate volumes for etcd’s log', async () => {
    const { found, run, serve } = world();
    const [first, ...others] = seats;
    const own = seat({ ...first, wal: { volumeId: 'etcd-0-seat-wal', diskMb: 512 } });
    const all = [own, ...others];
    found({ agents: { agents: agents(all) }, tasks: { tasks: all.map((one) => task(one)) } });
    serve(all);
    const { wal, resources, volumeId } = (await run()).result?.record.seats[0] ?? {};
    expect({ wal, resources, volumeId }).toEqual({
      wal: own.wal,
      resources: own.resources,
      volumeId: own.volumeId,
    });
  });

  it('is not replaced by a new one if its data was lost with its sandboxes', async () => {
    const { found, run } = world();
    const all = seats.map((one) => seat({ ...one, storage: 'sandbox' }));
    const ended = { completed_tasks: all.map((one) => task(one, 'TASK_FAILED')) };
    found({ agents: {}, tasks: ended });
    expect((await run()).error).toMatchObject({
      code: 'not-a-first-start',
      message: expect.stringContaining('etcd-0__one, etcd-1__one') as string,
    });
    found({ agents: {}, tasks: ended, frameworks: { completed_frameworks: [framework()] } });
    expect((await run()).result?.record.seats).toEqual([]);
  });

  it('is adopted from its tasks if their sandboxes have the data', async () => {
    const { found, run, serve } = world();
    const all = seats.map((one) => seat({ ...one, storage: 'sandbox' }));
    const bare = agents(all).map((one) => ({ ...one, total_resources: [] }));
    const resourcesOf = (one: Seat) =>
      reservationOf(one, 'cluster-1').map(({ reservations: _, disk: __, ...rest }) => rest);
    found({
      agents: { agents: bare },
      tasks: { tasks: all.map((one) => ({ ...task(one), resources: resourcesOf(one) })) },
    });
    serve(all);
    const { record } = (await run()).result ?? {};
    expect(
      record?.seats.map(({ storage, ports, host, resources }) => ({ storage, ports, host, resources })),
    ).toEqual(all.map(({ storage, ports, host, resources }) => ({ storage, ports, host, resources })));
  });

  it('is adopted with a member whose task has ended, from its reservation', async () => {
    const { found, run, serve } = world();
    const [down, ...up] = seats as [Seat, ...Seat[]];
    found({ tasks: { tasks: up.map((one) => task(one)), completed_tasks: [task(down, 'TASK_FAILED')] } });
    serve(up);
    const { result } = await run();
    expect(result?.record.seats[0]).toMatchObject({
      id: down.id,
      task: down.task,
      taskEnd: { standing: 'ended', state: 'TASK_FAILED' },
    });
  });

  it('is adopted even if a task was lost with its agent', async () => {
    const { found, run, serve } = world();
    const old = seat({ id: 'etcd-0-old', task: 'etcd-0__old', agentId: 'S9' });
    const gone = { ...task(old), state: 'TASK_LOST' };
    found({ tasks: { tasks: seats.map((one) => task(one)), completed_tasks: [gone] } });
    serve(seats);
    const { result } = await run();
    expect(result?.record.seats.map(({ id }) => id)).toEqual(seats.map(({ id }) => id));
  });

  it('uses a placeholder task ID if Mesos has forgotten a member’s last task', async () => {
    const { found, run, serve } = world();
    found({ tasks: { tasks: seats.slice(1).map((one) => task(one)) } });
    serve(seats.slice(1));
    expect((await run()).result?.record.seats[0]).toMatchObject({
      task: 'etcd-0__forgotten-etcd-0-seat',
      taskEnd: null,
    });
  });

  it('is empty if all supervisors report that no member was ever started', async () => {
    const { found, run, serve } = world();
    const unstarted = { phase: 'prepared', probe: null, identity: { ...identity, started: false } } as const;
    found({});
    serve(seats.slice(1), unstarted);
    expect((await run()).result?.isEmpty).toBe(false);
    serve(seats, unstarted);
    expect((await run()).result?.isEmpty).toBe(true);
  });

  it('is adopted without its unreachable majority only with --bootstrap=restore', async () => {
    const { found, run, serve } = world();
    const [survivor, ...lost] = seats as [Seat, ...Seat[]];
    const unreachable = lost.map((one) => task(one, 'TASK_UNREACHABLE'));
    found({
      agents: { agents: agents([survivor]) },
      tasks: { tasks: [task(survivor)], unreachable_tasks: unreachable },
    });
    serve([survivor], { probe: probe({ confirmedMembers: null }) });
    expect((await run()).error).toMatchObject({
      hint: expect.stringMatching(/--bootstrap=restore.*etcd-mesos recover/),
    });
    expect((await run({ bootstrap: 'restore' })).result?.record.seats).toHaveLength(1);
    found({ agents: {}, tasks: { unreachable_tasks: unreachable } });
    expect((await run({ bootstrap: 'restore' })).error).toMatchObject({
      hint: expect.stringMatching(/TEARDOWN.*framework-1/),
    });
  });

  it('has its volumes read first if none of its tasks runs', async () => {
    const { found, run } = world();
    found({ tasks: {} });
    const { result } = await run();
    expect(result?.record).toMatchObject({
      cluster: 'cluster-1',
      epoch: { phase: 'adopting', source: { kind: 'adopted' }, clusterId: null },
      leaving: [],
    });
    expect(result?.record.seats.map(({ id, data, volumeId }) => [id, data, volumeId])).toEqual(
      seats.map(({ id, volumeId }) => [id, null, volumeId]),
    );
  });

  it('is adopted without an unreachable member if the other members have a quorum', async () => {
    const { found, run, serve } = world();
    const lost = { ...(seats[2] as Seat), agentId: 'S9' };
    const tasks = [...seats.slice(0, 2).map((one) => task(one)), task(lost, 'TASK_UNREACHABLE')];
    found({ agents: { agents: agents(seats.slice(0, 2)) }, tasks: { tasks } });
    serve(seats.slice(0, 2));
    const { result } = await run();
    expect(result?.record.seats.map(({ slot }) => slot)).toEqual(['etcd-0', 'etcd-1']);
  });

  it.each<[string, (built: ReturnType<typeof world>) => void, RegExp]>([
    [
      'reservations of two clusters',
      ({ found }) => {
        const [first, ...rest] = seats as [Seat, ...Seat[]];
        found({ agents: { agents: [...agents([first], 'cluster-2'), ...agents(rest)] }, tasks: {} });
      },
      /2 different clusters: cluster-2, cluster-1/,
    ],
    [
      'members of two etcd clusters',
      ({ found, serve }) => {
        found({});
        serve(seats.slice(0, 2));
        serve(seats.slice(2), { identity: { ...identity, clusterId: 'c2' } });
      },
      /different etcd clusters: c1 on etcd-0 .* c2 on etcd-2/,
    ],
    [
      'members of two attempts',
      ({ found, serve }) => {
        found({});
        serve(seats.slice(0, 2));
        serve(seats.slice(2), { identity: { ...identity, attempt: 1 } });
      },
      /different bootstrap attempts: 2 on etcd-0 .* 1 on etcd-2/,
    ],
    [
      'members with another order key',
      ({ found, serve, members }) => {
        found({});
        serve(seats);
        members.respond = (order) =>
          Promise.resolve({ ...done(order), outcome: 'refused', problem: 'bad-signature' });
      },
      /a different order key \(etcd-0 on agent-1/,
    ],
    [
      'closed members with another order key',
      ({ found, members }) => {
        found({});
        members.status = () => Promise.reject(new MembersError('closed', 'status 401'));
      },
      /different order key \(etcd-0 on agent-1/,
    ],
    [
      'tasks under a framework ID that is no longer registered',
      ({ found, serve }) => {
        found({ frameworks: {} });
        serve(seats);
      },
      /framework ID framework-1, which is no longer registered/,
    ],
    [
      'tasks under several framework IDs',
      ({ found, serve }) => {
        found({
          tasks: { tasks: seats.map((one, at) => task(one, 'TASK_RUNNING', `framework-${at}`)) },
        });
        serve(seats);
      },
      /3 different framework IDs/,
    ],
    [
      'a task on an unreachable agent, without a quorum',
      ({ found, serve }) => {
        found({
          agents: { agents: agents(seats.slice(1)) },
          tasks: {
            tasks: seats.slice(1).map((one) => task(one)),
            unreachable_tasks: seats.slice(0, 1).map((one) => task(one, 'TASK_UNREACHABLE')),
          },
        });
        serve(seats.slice(1), { probe: probe({ confirmedMembers: null }) });
      },
      /on unreachable agents: etcd-0 on agent S1/,
    ],
  ])('is not adopted from %s', async (_what, arrange, message) => {
    const built = world();
    arrange(built);
    const { error } = await built.run();
    expect(error).toMatchObject({ code: 'not-a-first-start' });
    expect(error?.message).toMatch(message);
  });
});
