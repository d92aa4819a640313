import { describe, expect, it } from 'vitest';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import {
  createOperatorClient,
  OPERATOR_BODY_BYTES_MAX,
  OPERATOR_DEADLINE_MS,
  type OperatorClient,
} from '../../src/mesos/operator-client.ts';
import { createByteStream, type MemoryHandler } from '../sim/memory-transport.ts';
import { createVirtualClock, type VirtualClock } from '../sim/virtual-clock.ts';
import { createNetwork, type Network } from './network.ts';

const M1 = 'http://m1:5050';
const M2 = 'http://m2:5050';

interface World {
  readonly clock: VirtualClock;
  readonly network: Network;
  readonly client: OperatorClient;
  readonly signal: AbortSignal;
  readonly stop: () => void;
}

function start(prepare: (network: Network) => void, addresses = 'm1,m2'): World {
  const clock = createVirtualClock();
  const network = createNetwork();
  prepare(network);
  const controller = new AbortController();
  const { transport } = network;
  const masters = createFixedMasterSource(addresses);
  return {
    clock,
    network,
    client: createOperatorClient({ transport, clock, masters }),
    signal: controller.signal,
    stop: () => controller.abort(),
  };
}

const json =
  (body: unknown): MemoryHandler =>
  () => ({ status: 200, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });

const AGENT = {
  agent_info: { id: { value: 'S1' }, hostname: 'agent-1.example', port: 5051 },
  active: true,
  version: '1.11.0',
  total_resources: [],
};
const FRAMEWORK = { framework_info: { user: 'root', name: 'etcd' }, connected: true };
const TASK = {
  name: 'etcd',
  task_id: { value: 'etcd-0__1' },
  framework_id: { value: 'F' },
  agent_id: { value: 'S1' },
  state: 'TASK_RUNNING',
};

describe('the operator client', () => {
  it('sends a POST request, and returns the response including its unknown fields', async () => {
    const world = start((network) =>
      network.serve(M1, json({ type: 'GET_AGENTS', get_agents: { agents: [AGENT] } })),
    );
    const answer = await world.client.getAgents(world.signal);
    expect(answer).toEqual({ agents: [AGENT], recovered_agents: [] });
    expect(world.network.requests[0]).toMatchObject({
      method: 'POST',
      url: `${M1}/api/v1`,
      headers: { 'content-type': 'application/json', accept: 'application/json' },
      body: JSON.stringify({ type: 'GET_AGENTS' }),
    });
    expect(world.clock.pending).toBe(0);
  });

  it('reads frameworks and tasks', async () => {
    const answers: Record<string, unknown> = {
      GET_FRAMEWORKS: { get_frameworks: { completed_frameworks: [FRAMEWORK] } },
      GET_TASKS: { get_tasks: { tasks: [TASK] } },
    };
    const world = start((network) =>
      network.serve(M1, (request) => {
        const { type } = JSON.parse(request.body ?? '') as { type: string };
        return json({ type, ...(answers[type] as object) })(request);
      }),
    );
    const { client, signal } = world;
    expect(await client.getFrameworks(signal)).toEqual({
      frameworks: [],
      completed_frameworks: [FRAMEWORK],
    });
    expect(await client.getTasks(signal)).toEqual({
      tasks: [TASK],
      unreachable_tasks: [],
      completed_tasks: [],
      orphan_tasks: [],
    });
  });

  it('reads the quotas of roles, and omits amounts that are not numbers', async () => {
    // A quota in the format that Mesos 1.9 to 1.11 return.
    const quota = {
      role: 'dev',
      guarantee: {},
      limit: { cpus: 2, mem: 'Infinity' },
      consumed: { cpus: 1.5 },
    };
    const world = start((network) =>
      network.serve(M1, json({ roles: [{ name: 'dev', weight: 1, quota }, {}] })),
    );
    expect(await world.client.getRoles(world.signal)).toEqual([
      { name: 'dev', weight: 1, quota: { ...quota, limit: { cpus: 2 } } },
    ]);
    expect(world.network.requests.at(-1)).toMatchObject({ method: 'GET', url: `${M1}/roles` });
  });

  it.for([
    [{ agent_ping_timeout: '15secs', max_slave_ping_timeouts: '20' }, 300_000],
    [{ slave_ping_timeout: '1.5mins', max_agent_ping_timeouts: '2' }, 180_000],
    [{ agent_ping_timeout: '15', max_agent_ping_timeouts: '5' }, null],
    [null, null],
  ] as const)('reads the flags %j as a ping timeout of %s ms', async ([flags, expected]) => {
    const world = start((network) => network.serve(M1, json({ flags })));
    expect(await world.client.getPingTimeoutMs(world.signal).catch(() => null)).toBe(expected);
  });

  it('accepts a response from a master that has no data yet', async () => {
    const world = start((network) => network.serve(M1, json({ type: 'GET_AGENTS' })));
    expect(await world.client.getAgents(world.signal)).toEqual({ agents: [], recovered_agents: [] });
  });

  it('accepts agents, frameworks and tasks with unknown parts', async () => {
    const odd = {
      ...AGENT,
      agent_info: { ...AGENT.agent_info, attributes: [{ name: 'mood' }], capabilities: [{}] },
      total_resources: [{ name: 'dreams' }],
    };
    const { state: _, ...task } = TASK;
    // Mesos 1.10 and later write this if there is no limit.
    const limits = { mem: { value: 'Infinity' } };
    const answers: Record<string, unknown> = {
      GET_AGENTS: { get_agents: { agents: [odd] } },
      GET_FRAMEWORKS: {
        get_frameworks: {
          frameworks: [{ ...FRAMEWORK, framework_info: { name: 'spark', capabilities: [{}] } }],
        },
      },
      GET_TASKS: { get_tasks: { tasks: [{ ...task, limits, statuses: [{}] }] } },
    };
    const world = start((network) =>
      network.serve(M1, (request) => {
        const { type } = JSON.parse(request.body ?? '') as { type: string };
        return json({ type, ...(answers[type] as object) })(request);
      }),
    );
    const { client, signal } = world;
    expect((await client.getAgents(signal)).agents).toEqual([
      { ...odd, agent_info: { ...odd.agent_info, attributes: [] }, total_resources: [] },
    ]);
    expect((await client.getFrameworks(signal)).frameworks).toMatchObject([
      { framework_info: { name: 'spark' } },
    ]);
    expect((await client.getTasks(signal)).tasks).toEqual([
      { ...task, limits, state: 'UNKNOWN', statuses: [] },
    ]);
  });

  it('rejects a response with a malformed agent instead of dropping the agent', async () => {
    const volume = {
      name: 'disk',
      type: 'SCALAR',
      scalar: {},
      reservations: [{ type: 'DYNAMIC', role: 'etcd' }],
    };
    const agent = { ...AGENT, total_resources: [volume] };
    const world = start((network) =>
      network.serve(M1, json({ type: 'GET_AGENTS', get_agents: { agents: [agent] } })),
    );
    await expect(world.client.getAgents(world.signal)).rejects.toMatchObject({
      code: 'malformed-record',
      message: expect.stringContaining('agents[0].total_resources[0].scalar.value is missing'),
    });
  });

  it.each([
    [400, 'bad-call'],
    [401, 'refused-unauthenticated'],
    [403, 'refused-forbidden'],
  ])('reports status %i as %s, and does not try another master', async (status, code) => {
    const world = start((network) => {
      network.serve(M1, () => ({ status, body: 'Agent not found' }));
      network.serve(M2, () => ({ status: 200 }));
    });
    await expect(world.client.getAgents(world.signal)).rejects.toMatchObject({
      code,
      message: expect.stringContaining('Agent not found'),
    });
    expect(world.network.requests).toHaveLength(1);
  });

  it('follows redirects, remembers the leader, and searches again when it is gone', async () => {
    const answer = json({ roles: [] });
    const world = start((network) => {
      network.serve(M1, () => ({ status: 307, headers: { location: '//m2:5050/master/roles' } }));
      network.serve(M2, answer);
    });
    await world.client.getRoles(world.signal);
    await world.client.getRoles(world.signal);
    world.network.stop(M2);
    world.network.serve(M1, answer);
    await world.client.getRoles(world.signal);
    expect(world.network.requests.map((request) => request.url)).toEqual([
      `${M1}/roles`,
      `${M2}/master/roles`,
      `${M2}/master/roles`,
      `${M1}/roles`,
    ]);
  });

  it('tries the next master if one is silent, closes the connection, or does not lead', async () => {
    const broken = createByteStream();
    broken.push('{"roles"');
    broken.fail();
    const bad: MemoryHandler[] = [
      () => new Promise(() => {}),
      () => ({ status: 200, body: broken }),
      () => ({ status: 503, body: 'No leader' }),
      () => ({ status: 404 }),
    ];
    for (const handler of bad) {
      const world = start((network) => {
        network.serve(M1, handler);
        network.serve(M2, json({ roles: [{ name: 'etcd' }] }));
      });
      const roles = world.client.getRoles(world.signal);
      await world.clock.advance(OPERATOR_DEADLINE_MS - 1);
      expect(await roles).toEqual([{ name: 'etcd' }]);
    }
  });

  it('reports why a response is invalid', async () => {
    const answers: [MemoryHandler, object][] = [
      [() => ({ status: 200, body: '<html>' }), { code: 'not-mesos' }],
      [() => ({ status: 200, body: '[]' }), { code: 'not-mesos' }],
      [json({ roles: 7 }), { code: 'malformed-record' }],
    ];
    for (const [handler, error] of answers) {
      const world = start((network) => network.serve(M1, handler), 'm1');
      await expect(world.client.getRoles(world.signal)).rejects.toMatchObject(error);
    }
  });

  it('rejects a body that never ends, and one that is too large', async () => {
    const trickle = createByteStream();
    const slow = start((network) => network.serve(M1, () => ({ status: 200, body: trickle })), 'm1');
    const slowAnswer = slow.client.getRoles(slow.signal).catch((error: unknown) => error);
    for (let second = 0; second <= OPERATOR_DEADLINE_MS / 1000; second += 1) {
      trickle.push(' ');
      await slow.clock.advance(1000);
    }
    expect(await slowAnswer).toMatchObject({ code: 'timeout' });
    expect(trickle.left).toBe(true);

    const huge = createByteStream();
    const chunk = new Uint8Array(32 * 1024 * 1024);
    for (let sizeBytes = 0; sizeBytes <= OPERATOR_BODY_BYTES_MAX; sizeBytes += chunk.length) huge.push(chunk);
    const large = start((network) => network.serve(M1, () => ({ status: 200, body: huge })), 'm1');
    await expect(large.client.getRoles(large.signal)).rejects.toMatchObject({ code: 'body-too-large' });
    expect(huge.left).toBe(true);
  });

  it('stops when its signal aborts', async () => {
    const world = start((network) => network.serve(M1, () => new Promise(() => {})));
    const answer = world.client.getRoles(world.signal).catch((error: unknown) => error);
    await world.clock.settle();
    world.stop();
    expect(await answer).toMatchObject({ code: 'aborted' });
    expect(world.network.requests).toHaveLength(1);
    expect(world.clock.pending).toBe(0);
  });
});
