import { describe, expect, it } from 'vitest';
import { type ClusterRecord, newEpoch } from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import { CONFIG, record } from '../fixtures.ts';
import { agents, framework, nothing, seats, task, world } from './lost-record.ts';

describe('a first start', () => {
  it('creates a cluster if Mesos does not know the framework name', async () => {
    const { found, run } = world();
    found(nothing);
    const { result } = await run();
    expect(result).toMatchObject({
      record: {
        generation: 1,
        framework: { name: 'etcd', id: null },
        seats: [],
        epoch: { phase: 'preparing' },
      },
    });
    expect(serializeRecord(result?.record as never).length).toBeGreaterThan(0);
  });

  it('adopts a cluster whose agents return one by one to masters that have lost their registry', async () => {
    const { found, run, serve, clock, ports } = world();
    ports.masters = { ...ports.masters, changed: () => new Promise(() => {}) };
    found(nothing);
    serve(seats);
    void clock.sleep(4_000).then(() => {
      const idle = {
        ...agents(seats)[0],
        total_resources: [],
        reregistered_time: { nanoseconds: clock.wallMs() * 1e6 },
      };
      found({ ...nothing, agents: { agents: [idle] } });
    });
    void clock.sleep(12_000).then(() => found({}));
    expect((await run()).result?.text).toMatch('found 3 seats of cluster cluster-1');
  });

  it('creates a cluster if no agent returns to such masters', async () => {
    const { found, run, ports } = world();
    ports.masters = { ...ports.masters, changed: () => new Promise(() => {}) };
    found(nothing);
    expect((await run()).result?.text).toMatch('creating a new cluster');
  });

  it('generates a unique cluster token, even for the same name and options', async () => {
    const { found, run } = world();
    found(nothing);
    const records = [await run(), await run()].map(({ result }) => result?.record);
    expect(new Set(records.map((one) => one?.epoch.token)).size).toBe(2);
    for (const one of records) expect(one?.epoch.token).toContain(one?.cluster);
  });

  it('creates three members if no size is given', async () => {
    const { found, run } = world();
    found(nothing);
    const { result } = await run({ spec: { ...CONFIG.spec, size: null } });
    expect(result?.record).toMatchObject({ size: 3, sizeOption: null });
  });

  it('uses the ID of a framework that was registered but never used', async () => {
    const { found, run } = world();
    found({ ...nothing, frameworks: { frameworks: [framework()] } });
    expect((await run()).result?.record.framework.id).toBe('framework-1');
  });

  it('does not use the ID of a framework that was torn down', async () => {
    const { found, run } = world();
    found({ ...nothing, frameworks: { completed_frameworks: [framework()] } });
    expect((await run()).result?.record.framework.id).toBeNull();
  });

  it('ignores frameworks of other names', async () => {
    const { found, run } = world();
    const other = { user: 'root', name: 'other', id: { value: 'f2' }, roles: ['x'] };
    found({
      ...nothing,
      frameworks: { frameworks: [framework({ framework_info: other, connected: true })] },
    });
    expect((await run()).result?.record.framework.id).toBeNull();
  });

  it('waits for agents that have not registered with a new master, for a limited time', async () => {
    const { clock, found, run, master } = world();
    found({ ...nothing, agents: { recovered_agents: [{ id: { value: 'S1' }, hostname: 'agent-1' }] } });
    const waiting = run();
    await clock.advance(10_000);
    master.answer('GET_AGENTS', {});
    expect((await waiting).result?.record.seats).toEqual([]);

    const later = world();
    later.found({ ...nothing, agents: { recovered_agents: [{ id: { value: 'S1' }, hostname: 'agent-1' }] } });
    expect((await later.run()).error).toMatchObject({ code: 'not-a-first-start' });
  });

  it('does not adopt a partial cluster while missing agents may hold the other members', async () => {
    const { clock, found, run, serve, master } = world();
    const [first] = seats as [Seat];
    serve(seats);
    const recovered_agents = [{ id: { value: 'S2' }, hostname: 'agent-2' }];
    found({ agents: { agents: agents([first]), recovered_agents }, tasks: { tasks: [task(first)] } });
    const waiting = run();
    await clock.advance(90_000);
    found({});
    expect((await waiting).result?.record.seats).toHaveLength(seats.length);
    expect(master.subscriptions).toEqual([]);
  });

  it('adopts the visible members once agents have been missing for --unreachable-timeout', async () => {
    const { found, run, serve } = world();
    const [first] = seats as [Seat];
    serve([first]);
    const recovered_agents = [{ id: { value: 'S2' }, hostname: 'agent-2' }];
    found({ agents: { agents: agents([first]), recovered_agents }, tasks: { tasks: [task(first)] } });
    const spec = { ...CONFIG.spec, unreachableTimeoutMs: 200_000 };
    expect((await run({ spec })).result?.record.seats).toHaveLength(1);
  });

  it.each([401, 403])('relies on offers if the operator API answers %i', async (refusal) => {
    const { master, run } = world();
    master.answer('GET_FRAMEWORKS', refusal);
    expect((await run()).result).toMatchObject({ record: { seats: [] } });
    expect((await run({ bootstrap: 'adopt' })).result).toMatchObject({ record: { seats: [] } });
  });

  it('creates no cluster with --bootstrap=adopt', async () => {
    const { found, run } = world();
    found(nothing);
    expect((await run({ bootstrap: 'adopt' })).error).toMatchObject({ code: 'nothing-to-adopt' });
  });

  it('ignores an existing cluster with --bootstrap=new', async () => {
    const { found, run, members } = world();
    found({});
    expect((await run({ bootstrap: 'new' })).result?.record.seats).toEqual([]);
    expect(members.orders).toEqual([]);
  });

  it('fails if a scheduler with the same framework name is connected', async () => {
    const { found, run } = world();
    found({ ...nothing, frameworks: { frameworks: [framework({ connected: true, active: true })] } });
    expect((await run()).error).toMatchObject({ code: 'already-running' });
  });

  it('fails if no master responds in time', async () => {
    const { master, run } = world();
    master.answer('GET_FRAMEWORKS', 500);
    expect((await run({ masterTimeoutMs: 5_000 })).error).toMatchObject({ code: 'no-master' });
  });
});

describe('the stored record of a cluster that is being formed', () => {
  const stored = (changes: Partial<ClusterRecord> = {}): ClusterRecord =>
    record({
      cluster: 'cluster-1',
      generation: 3,
      epoch: newEpoch({ number: 1, attempt: 1, token: 'token-1', openedAtMs: 0 }),
      seats: [],
      ...changes,
    });

  it('is replaced by the cluster in Mesos if it lacks some of its seats', async () => {
    const { found, runWith, serve } = world();
    found({});
    serve(seats);
    const instead = await runWith(stored({ seats: seats.slice(0, 2) }));
    expect(instead?.record).toMatchObject({ generation: 4, epoch: { phase: 'adopting' } });
    expect(instead?.record.seats).toHaveLength(3);
  });

  it('is replaced by one with a later generation', async () => {
    const { found, runWith, serve } = world();
    found({});
    serve(seats);
    expect((await runWith(stored({ generation: 20 })))?.record.generation).toBe(21);
  });

  it('is kept if it has all seats, or the others belong to another cluster', async () => {
    const { found, runWith } = world();
    found({});
    expect(await runWith(stored({ seats: [...seats] }))).toBeNull();
    expect(await runWith(stored({ cluster: 'another' }))).toBeNull();
  });

  it('is kept with --bootstrap=new, or if the master denies access', async () => {
    const { found, master, runWith } = world();
    found({});
    expect(await runWith(stored(), { bootstrap: 'new' })).toBeNull();
    master.answer('GET_FRAMEWORKS', 403);
    expect(await runWith(stored())).toBeNull();
  });

  it('is kept without a check if the cluster has formed', async () => {
    const { found, runWith } = world();
    found({});
    const { epoch } = stored();
    expect(await runWith(stored({ epoch: { ...epoch, phase: 'formed' } }))).toBeNull();
  });
});
