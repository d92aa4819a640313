import { describe, expect, it } from 'vitest';
import type { Operation, Resource, TaskInfo } from '../../../src/mesos/wire.ts';
import { createMachines, describeAgent, firstOffer } from '../mesos-machines.ts';
import type { TestAgent } from '../test-agent.ts';
import { scalar } from '../test-scheduler.ts';

describe('a launch is rejected with', () => {
  const refusals: readonly [string, Readonly<Record<string, unknown>>, string][] = [
    ['a wrong agent', { agent_id: { value: 'S9' } }, 'Task uses invalid agent S9 while agent'],
    ['no id', { task_id: { value: '' } }, 'ID must not be empty'],
    ['a space in its ID', { task_id: { value: 'a b' } }, "'a b' contains invalid characters"],
    ['a long id', { task_id: { value: 'x'.repeat(256) } }, 'ID must not be greater than 255 characters'],
    ['no resources', { resources: [] }, 'Task uses no resources'],
    [
      'a role it was not offered',
      { resources: [scalar('cpus', 1, 'other')] },
      'Total resources cpus(allocated: other):1',
    ],
    ['a negative amount', { resources: [scalar('cpus', -1)] }, 'Task uses invalid resources'],
    ['no command', { command: undefined }, 'Task should have at least one'],
    ['an executor', { executor: {} }, 'The local Mesos does not support TaskInfo.executor'],
    ['a container', { container: { type: 'MESOS' } }, 'The local Mesos does not support TaskInfo.container'],
    ['limits', { limits: {} }, 'The local Mesos does not support TaskInfo.limits'],
    [
      'an HTTP health check',
      { health_check: { type: 'HTTP', http: { port: 80 } } },
      'The local Mesos does not support HTTP health checks',
    ],
    [
      'a TCP check of port 0',
      { health_check: { type: 'TCP', tcp: { port: 0 } } },
      'port 0 is not between 1 and 65535',
    ],
    ['negative grace', { kill_policy: { grace_period: { nanoseconds: -1 } } }, 'must be non-negative'],
  ];
  it.each(refusals)('%s', (_, given, message) => {
    const machines = createMachines();
    const [agent] = machines.agents as [TestAgent];
    const scheduler = machines.subscribe();
    scheduler.launch(firstOffer(scheduler), 't', given as Partial<TaskInfo>);
    expect(scheduler.updates()).toMatchObject([
      { state: 'TASK_ERROR', reason: 'REASON_TASK_INVALID', source: 'SOURCE_MASTER' },
    ]);
    expect(scheduler.updates()[0]?.message).toContain(message);
    expect(agent.launched).toEqual([]);
    machines.advance(1300);
    expect(scheduler.offers().at(-1)?.resources).toContainEqual(scalar('cpus', 4));
  });

  it('offers of two agents, or one offer twice', () => {
    const machines = createMachines([describeAgent(1), describeAgent(2)]);
    const scheduler = machines.subscribe();
    const [one, two] = scheduler.offers();
    const task = {
      name: 't',
      task_id: { value: 't' },
      agent_id: one?.agent_id,
      resources: [scalar('cpus', 1)],
    };
    const operations = [{ type: 'LAUNCH', launch: { task_infos: [task] } }];
    scheduler.call({ type: 'ACCEPT', accept: { offer_ids: [one?.id, one?.id], operations } });
    expect(scheduler.updates().at(-1)).toMatchObject({
      state: 'TASK_DROPPED',
      reason: 'REASON_INVALID_OFFERS',
    });
    expect(scheduler.updates().at(-1)?.message).toContain('Duplicate offer');
    machines.advance(300);
    const again = scheduler.offers().at(-1);
    scheduler.call({ type: 'ACCEPT', accept: { offer_ids: [again?.id, two?.id], operations } });
    expect(scheduler.updates().at(-1)?.message).toContain('must belong to one single agent');
  });

  it('resources without a role inherit the offer’s role', () => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    const cpus: Resource = { name: 'cpus', type: 'SCALAR', scalar: { value: 1 } };
    scheduler.launch(firstOffer(scheduler), 't', { resources: [cpus] });
    expect(scheduler.updates()).toEqual([]);
  });
});

describe('an operation is rejected:', () => {
  const held = (resource: Resource, role = 'etcd'): Resource => ({
    ...resource,
    reservations: [{ type: 'DYNAMIC', role }],
  });
  const volume = (id: string, resource: Resource = held(scalar('disk', 10))): Resource => ({
    ...resource,
    disk: { persistence: { id }, volume: { mode: 'RW', container_path: 'd' } },
  });
  const id = { value: 'op' };
  const refusals: readonly [string, Operation, string][] = [
    [
      'RESERVE without reservation info',
      { type: 'RESERVE', id, reserve: { resources: [scalar('cpus', 1)] } },
      'is not dynamically reserved',
    ],
    [
      'RESERVE for another role',
      { type: 'RESERVE', id, reserve: { resources: [held(scalar('cpus', 1), 'x')] } },
      "with role 'x'",
    ],
    [
      'UNRESERVE of resources that were never reserved',
      { type: 'UNRESERVE', id, unreserve: { resources: [held(scalar('cpus', 1))] } },
      'does not contain',
    ],
    [
      'CREATE without a volume',
      { type: 'CREATE', id, create: { volumes: [held(scalar('disk', 10))] } },
      'does not have persistence set',
    ],
    [
      'CREATE with a path as the volume ID',
      { type: 'CREATE', id, create: { volumes: [volume('../x')] } },
      'contains invalid characters',
    ],
    [
      'CREATE on disk that is not reserved',
      { type: 'CREATE', id, create: { volumes: [volume('v')] } },
      'does not contain',
    ],
    [
      'DESTROY of an unknown volume',
      { type: 'DESTROY', id, destroy: { volumes: [volume('v')] } },
      'Persistent volumes not found',
    ],
  ];
  it.each(refusals)('%s', (_, operation, message) => {
    const machines = createMachines();
    const scheduler = machines.subscribe();
    scheduler.accept(firstOffer(scheduler), [operation]);
    const [status] = scheduler.operations();
    expect(status).toMatchObject({ operation_id: id, state: 'OPERATION_ERROR' });
    expect(status?.message).toContain(message);
    expect(status?.uuid).toBeUndefined();
  });

  const by = (resource: Resource, principal?: string): Resource => ({
    ...held(resource),
    reservations: [{ type: 'DYNAMIC', role: 'etcd', ...(principal === undefined ? {} : { principal }) }],
  });
  const volumeBy = (principal?: string): Resource => {
    const base = volume('v', by(scalar('disk', 10), 'p'));
    return { ...base, disk: { ...base.disk, persistence: { id: 'v', ...(principal && { principal }) } } };
  };
  const ofPrincipals: readonly [string, Operation, string][] = [
    [
      'RESERVE without its principal',
      { type: 'RESERVE', id, reserve: { resources: [by(scalar('cpus', 1))] } },
      "has principal ''",
    ],
    [
      'RESERVE as another principal',
      { type: 'RESERVE', id, reserve: { resources: [by(scalar('cpus', 1), 'q')] } },
      "has principal 'q'",
    ],
    [
      'CREATE without its principal',
      { type: 'CREATE', id, create: { volumes: [volumeBy()] } },
      "has principal ''",
    ],
    [
      'CREATE as another principal',
      { type: 'CREATE', id, create: { volumes: [volumeBy('q')] } },
      "has principal 'q'",
    ],
  ];
  it.each(ofPrincipals)('%s', (_, operation, message) => {
    const scheduler = createMachines().subscribe({ principal: 'p' });
    scheduler.accept(firstOffer(scheduler), [operation]);
    expect(scheduler.operations()).toMatchObject([{ operation_id: id, state: 'OPERATION_ERROR' }]);
    expect(scheduler.operations()[0]?.message).toContain(message);
  });

  const refined = (...roles: readonly string[]): Resource => ({
    ...scalar('cpus', 1),
    reservations: roles.map((role) => ({ type: 'DYNAMIC', role })),
  });
  it.each([
    ['for everybody', refined('*'), 'role "*" cannot be reserved'],
    ['that refines another role', refined('other', 'etcd'), "role 'etcd' is not a refinement of 'other'"],
  ])('RESERVE %s', (_, resource, message) => {
    const scheduler = createMachines().subscribe();
    scheduler.accept(firstOffer(scheduler), [{ type: 'RESERVE', id, reserve: { resources: [resource] } }]);
    expect(scheduler.operations()[0]?.message).toContain(message);
  });

  it('DESTROY of a volume that a task uses', () => {
    const machines = createMachines();
    const [agent] = machines.agents as [TestAgent];
    const scheduler = machines.subscribe();
    scheduler.accept(firstOffer(scheduler), [
      { type: 'RESERVE', reserve: { resources: [held(scalar('disk', 10))] } },
      { type: 'CREATE', create: { volumes: [volume('v')] } },
    ]);
    machines.advance(300);
    const offer = scheduler.offers().at(-1);
    if (offer === undefined) throw new Error('no offer');
    scheduler.launch(offer, 't', { resources: [scalar('cpus', 1), volume('v')] });
    machines.advance(1300);
    const rest = scheduler.offers().at(-1);
    if (rest === undefined) throw new Error('no offer');
    scheduler.accept(rest, [{ type: 'DESTROY', id, destroy: { volumes: [volume('v')] } }]);
    expect(scheduler.operations()[0]?.message).toContain('Persistent volumes in use');
    expect([...agent.volumes]).toEqual(['/srv/agent/volumes/roles/etcd/v']);
  });
});
