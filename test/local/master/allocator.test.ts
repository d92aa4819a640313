import { describe, expect, it } from 'vitest';
import {
  allocate,
  isRefused,
  type Recipient,
  type Supply,
} from '../../../src/local/master/offers/allocator.ts';
import { addResources, type Resources, scalarMilli } from '../../../src/local/resources/resources.ts';
import type { Resource } from '../../../src/mesos/wire.ts';

const scalar = (name: string, value: number): Resource => ({ name, type: 'SCALAR', scalar: { value } });
const machine: Resources = [scalar('cpus', 4), scalar('mem', 1024)];
const agent = (agentId: string, available: Resources = machine): Supply => ({
  agentId,
  available,
});
const recipient = (frameworkId: string, role: string, given: Partial<Recipient> = {}): Recipient => ({
  frameworkId,
  role,
  allocated: [],
  refuses: () => false,
  ...given,
});
const clusterOf = (supplies: readonly Supply[]) =>
  supplies.reduce<Resources>((sum, { available }) => addResources(sum, available), []);
const run = (supplies: readonly Supply[], recipients: readonly Recipient[]) =>
  allocate(supplies, recipients, clusterOf(supplies)).map(
    ({ frameworkId, role, agentId, resources }) =>
      `${frameworkId}/${role} ${agentId} ${scalarMilli(resources, 'cpus') / 1000}`,
  );

describe('allocation', () => {
  it('shares agents evenly among roles, and among the frameworks of a role', () => {
    const agents = ['S0', 'S1', 'S2', 'S3'].map((id) => agent(id));
    expect(run(agents, [recipient('f1', 'a'), recipient('f2', 'a'), recipient('f3', 'b')])).toEqual([
      'f1/a S0 4',
      'f3/b S1 4',
      'f2/a S2 4',
      'f3/b S3 4',
    ]);
  });

  it('prefers the framework with the smallest dominant share', () => {
    const [rich, poor] = [
      recipient('f1', 'a', { allocated: [scalar('cpus', 1), scalar('mem', 900)] }),
      recipient('f2', 'b', { allocated: [scalar('cpus', 2), scalar('mem', 10)] }),
    ];
    expect(run([agent('S0')], [rich, poor])).toEqual(['f2/b S0 4']);
  });

  it('offers reserved resources only to their role and its child roles', () => {
    const held: Resource = { ...scalar('cpus', 1), reservations: [{ type: 'STATIC', role: 'a' }] };
    const supply = agent('S0', [held]);
    expect(run([supply], [recipient('f1', 'b'), recipient('f2', 'ab')])).toEqual([]);
    expect(run([supply], [recipient('f1', 'a/web')])).toEqual(['f1/a/web S0 1']);
    expect(run([supply], [recipient('f1', 'b'), recipient('f2', 'a')])).toEqual(['f2/a S0 1']);
  });

  it('skips offers below the minimum size', () => {
    expect(run([agent('S0', [scalar('cpus', 0.009), scalar('mem', 31)])], [recipient('f', 'a')])).toEqual([]);
    expect(run([agent('S0', [scalar('cpus', 0.01)])], [recipient('f', 'a')])).toEqual(['f/a S0 0.01']);
    expect(run([agent('S0', [scalar('mem', 32)])], [recipient('f', 'a')])).toEqual(['f/a S0 0']);
  });

  it('offers refused resources to the next framework', () => {
    const refuser = recipient('f1', 'a', { refuses: (agentId) => agentId === 'S0' });
    expect(run([agent('S0')], [refuser])).toEqual([]);
    expect(run([agent('S0')], [refuser, recipient('f2', 'b')])).toEqual(['f2/b S0 4']);
  });

  it('sets the role on every resource, and lists unreserved ports, then reserved resources, then the rest', () => {
    const held: Resource = { ...scalar('cpus', 1), reservations: [{ type: 'DYNAMIC', role: 'a' }] };
    const ports: Resource = { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 1, end: 9 }] } };
    const [allocation] = allocate([agent('S0', [...machine, ports, held])], [recipient('f', 'a')], machine);
    expect(allocation?.resources).toEqual(
      [ports, held, ...machine].map((resource) => ({ ...resource, allocation_info: { role: 'a' } })),
    );
  });

  it('a filter excludes the declined resources or a subset, but not a superset', () => {
    const refusals = [{ resources: machine }];
    expect(isRefused(refusals, [scalar('cpus', 3)])).toBe(true);
    expect(isRefused(refusals, [scalar('cpus', 4.001)])).toBe(false);
    expect(isRefused([], [scalar('cpus', 1)])).toBe(false);
  });
});
