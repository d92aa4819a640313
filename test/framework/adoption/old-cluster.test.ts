import { describe, expect, it } from 'vitest';
import type { OldNode } from '../../../src/framework/adoption/old-cluster.ts';
import { exitCodeOf } from '../../../src/runtime/exit-code.ts';
import { CONFIG } from '../fixtures.ts';
import { framework, nothing, seats, world } from './lost-record.ts';

const unlabelled = (id: string, name = 'etcd') => framework({ framework_info: { name, id: { value: id } } });
const OLD = unlabelled('old');
const NODE: OldNode = { url: 'zk://zk:2181/etcd/etcd_framework_id', revision: '0 or 1', frameworkId: 'old' };

function agentWithVolume(role: string, path: string): object {
  const volume = {
    name: 'disk',
    type: 'SCALAR',
    scalar: { value: 100 },
    reservations: [{ type: 'DYNAMIC', role, labels: { labels: [{ key: 'resource_id', value: 'r1' }] } }],
    disk: { persistence: { id: 'v1' }, volume: { mode: 'RW', container_path: path } },
  };
  return {
    agents: [{ agent_info: { id: { value: 'S1' }, hostname: 'agent-1' }, total_resources: [volume] }],
  };
}

describe.each(['auto', 'new', 'adopt'] as const)('a first start with --bootstrap=%s', (bootstrap) => {
  it.each([
    ['is disconnected', OLD],
    ['is connected', { ...OLD, connected: true }],
    ['spells the name with a slash', unlabelled('old', '/etcd')],
  ])('is refused if another framework of the same name %s', async (_, other) => {
    const { found, run } = world();
    found({ ...nothing, frameworks: { frameworks: [other] } });
    const { error } = await run({ bootstrap });
    expect(error?.message).toContain('- framework old (scheduler');
    expect(error).toHaveProperty('hint', expect.stringContaining('docs/migrate.md'));
    expect(exitCodeOf(error)).toBe(8);
  });

  it.each([{}, 403])('is refused because of an old node if the master answers %j', async (answer) => {
    const { found, master, run } = world([NODE]);
    found(nothing);
    master.answer('GET_FRAMEWORKS', answer);
    const { error } = await run({ bootstrap });
    expect(error?.message).toContain(NODE.url);
    expect(error).toHaveProperty('hint', expect.stringContaining('delete each node'));
  });

  it('reports the old cluster even if some agents never return', async () => {
    const { found, run } = world();
    found({ ...nothing, frameworks: { frameworks: [OLD] }, agents: { recovered_agents: [{}] } });
    expect((await run({ bootstrap })).error?.code).toBe('old-cluster');
  });
});

describe('what an old cluster has left behind', () => {
  it.each([
    ['etcd-role', 'etcd-data', 'old-cluster'],
    ['dev', 'etcd-data', 'old-cluster'],
    ['other-role', 'etcd-data', undefined],
    ['dev', 'kafka-data', undefined],
  ])('a volume of role %s at %s gives a scheduler in role dev the error %s', async (role, path, code) => {
    const { found, run } = world();
    found({ ...nothing, agents: agentWithVolume(role, path) });
    expect((await run({ framework: { ...CONFIG.framework, role: 'dev' } })).error?.code).toBe(code);
  });

  it('a node is ignored only if its own framework has completed', async () => {
    const { found, run } = world([NODE]);
    found({ ...nothing, frameworks: { completed_frameworks: [OLD] } });
    expect((await run()).result?.record.framework.id).toBeNull();
    found({ ...nothing, frameworks: { completed_frameworks: [unlabelled('older')] } });
    expect((await run()).error?.code).toBe('old-cluster');
  });
});

describe('a cluster of ours that has lost its record', () => {
  it('is adopted without taking the ID of another framework of the same name', async () => {
    const { found, run } = world([NODE]);
    found({ frameworks: { frameworks: [OLD] }, tasks: {} });
    const { result } = await run();
    expect(result?.record.seats).toHaveLength(3);
    expect(result?.record.framework.id).toBeNull();
  });

  it('keeps its ID if only its tasks have labels', async () => {
    const { found, run, serve } = world();
    found({ frameworks: { frameworks: [unlabelled('framework-1'), OLD] } });
    serve(seats);
    expect((await run()).result?.record.framework.id).toBe('framework-1');
  });
});
