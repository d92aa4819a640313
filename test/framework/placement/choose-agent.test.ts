import { describe, expect, it } from 'vitest';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import { attributeText, withTraits } from '../../../src/framework/placement/agent-traits.ts';
import type { Match, MatchInput } from '../../../src/framework/placement/match-offers.ts';
import { describeRequirements } from '../../../src/framework/placement/offer-requirements.ts';
import { placementRulesOf } from '../../../src/framework/placement/placement-rules.ts';
import { SEEN_MS, seenValuesOf, withSightings } from '../../../src/framework/placement/seen-values.ts';
import type { Attribute, Offer } from '../../../src/mesos/wire.ts';
import type { Want } from '../../../src/reconcile/decision.ts';
import { CONFIG, offer, ROLE, record, seat } from '../fixtures.ts';
import { constraintsOf, match, membersWanted } from './matching.ts';

const rack = (value: string): Attribute => ({ name: 'rack', type: 'TEXT', text: { value } });

/** Builds an offer from agent number `at`. Each agent has its own host. */
function on(at: number, where: { rack?: string; zone?: string; region?: string } = {}): Offer {
  const bare = offer({ id: `O${at}`, agent: `S${at}`, hostname: `agent-${at}`, ip: `10.0.0.${at}` });
  const { zone, region = 'home' } = where;
  return {
    ...bare,
    ...(where.rack === undefined ? {} : { attributes: [rack(where.rack)] }),
    ...(zone === undefined && where.region === undefined
      ? {}
      : { domain: { fault_domain: { region: { name: region }, zone: { name: zone ?? 'z' } } } }),
  };
}

function matchWith(
  text: string,
  wants: readonly Want[],
  list: readonly Offer[],
  changes: Partial<MatchInput> = {},
): Match {
  const placement = placementRulesOf(constraintsOf(text));
  return match(wants, list, { config: { ...CONFIG, placement }, ...changes });
}

const hostsOf = (result: Match): readonly string[] => result.record.seats.map(({ hostname }) => hostname);
const whyNot = (result: Match, hostname: string): string =>
  describeRequirements(
    result.judged.findLast(({ offer: { agent } }) => agent.hostname === hostname)?.requirements ?? [],
  );

describe('placement by constraints', () => {
  it('puts at most one member on a host unless a constraint counts members by host', () => {
    expect(hostsOf(matchWith('rack:LIKE:r1', membersWanted(3), [on(1, { rack: 'r1' })]))).toEqual([
      'agent-1',
    ]);
    expect(hostsOf(matchWith('hostname:LIKE:agent-1', membersWanted(3), [on(1)]))).toEqual(['agent-1']);
    const shared = matchWith('hostname:MAX_PER:2', membersWanted(3), [on(1)]);
    expect(hostsOf(shared)).toEqual(['agent-1', 'agent-1']);
    expect(whyNot(shared, 'agent-1')).toBe(
      'hostname MAX_PER 2: needed a host with fewer than 2 members, offered agent-1 with etcd-0, etcd-1',
    );
    expect(hostsOf(matchWith('hostname:CLUSTER:agent-2', membersWanted(3), [on(1), on(2)]))).toEqual(
      Array(3).fill('agent-2'),
    );
  });

  it('spreads members over hosts even if they may share one', () => {
    expect(hostsOf(matchWith('hostname:MAX_PER:2', membersWanted(3), [on(1), on(2), on(3)]))).toEqual([
      'agent-1',
      'agent-2',
      'agent-3',
    ]);
  });

  it('stores the constrained attribute with the seat', () => {
    const result = matchWith('rack:UNIQUE', membersWanted(2), [on(1, { rack: 'r1' }), on(2, { rack: 'r1' })]);
    expect(result.record.seats[0]).toMatchObject({ attributes: { rack: 'r1' }, region: null });
    expect(whyNot(result, 'agent-2')).toBe(
      'rack UNIQUE: needed a rack without a member, offered r1 with etcd-0',
    );
  });

  it('spreads members over the groups seen in current or recent offers', () => {
    const racks = [on(1, { rack: 'r1' }), on(2, { rack: 'r1' }), on(3, { rack: 'r2' })];
    expect(hostsOf(matchWith('rack:GROUP_BY', membersWanted(2), racks))).toEqual(['agent-1', 'agent-3']);
    const seen = new Map([['rack', new Set(['r1', 'r2'])]]);
    const waiting = matchWith('rack:GROUP_BY', membersWanted(2), racks.slice(0, 2), { seenValues: seen });
    expect(hostsOf(waiting)).toEqual(['agent-1']);
    expect(whyNot(waiting, 'agent-2')).toContain('needed a rack without a member (to spread members evenly)');
  });

  it('does not wait for a group whose agents are too small anyway', () => {
    const small = offer({ id: 'O9', agent: 'S9', hostname: 'small', cpus: 0.1 });
    const racks = [on(1, { rack: 'r1' }), on(2, { rack: 'r1' }), { ...small, attributes: [rack('r2')] }];
    expect(hostsOf(matchWith('rack:GROUP_BY', membersWanted(2), racks))).toEqual(['agent-1', 'agent-2']);
  });

  it('only uses agents in the master’s region unless a constraint uses @region', () => {
    const list = [on(1, { region: 'far' }), on(2, { region: 'near' }), on(3)];
    const result = matchWith('', membersWanted(3), list, { masterRegion: 'near' });
    expect(new Set(hostsOf(result))).toEqual(new Set(['agent-2', 'agent-3']));
    expect(whyNot(result, 'agent-1')).toContain('region near');
    expect(hostsOf(matchWith('@region:IS:far', membersWanted(3), list, { masterRegion: 'near' }))).toEqual([
      'agent-1',
    ]);
    expect(hostsOf(matchWith('', membersWanted(3), list))).toHaveLength(3);
  });
});

describe('a member that is being replaced', () => {
  const lost = seat({ lost: { cause: 'data', message: 'corrupt' } });
  const others = [2, 3].map((at) =>
    seat({ id: `etcd-${at - 1}-seat`, slot: `etcd-${at - 1}`, agentId: `S${at}`, hostname: `agent-${at}` }),
  );
  const wants = membersWanted(1);

  it('does not exclude its host, so its successor can use the only free one', () => {
    const result = matchWith('', wants, [on(1), on(2), on(3)], {
      record: record({ seats: [lost, ...others] }),
    });
    expect(hostsOf(result).at(-1)).toBe('agent-1');
  });

  it('does not count toward its rack’s limit', () => {
    const racked = [lost, ...others].map((one, at) => ({ ...one, attributes: { rack: `r${at + 1}` } }));
    const list = [on(4, { rack: 'r1' }), on(5, { rack: 'r2' })];
    for (const text of ['rack:UNIQUE', 'rack:GROUP_BY:3', 'rack:GROUP_BY', 'rack:MAX_PER:1']) {
      const result = matchWith(text, wants, list, { record: record({ seats: racked }) });
      expect([text, hostsOf(result).at(-1)]).toEqual([text, 'agent-4']);
    }
  });

  it('stays in the rack that the other members share', () => {
    const racked = [lost, ...others].map((one) => ({ ...one, attributes: { rack: 'r1' } }));
    const list = [on(4, { rack: 'r2' }), on(5, { rack: 'r1' })];
    const result = matchWith('rack:CLUSTER', wants, list, { record: record({ seats: racked }) });
    expect(hostsOf(result).at(-1)).toBe('agent-5');
  });
});

describe('the attributes of agents', () => {
  it.each([
    [{ name: 'a', type: 'TEXT', text: { value: 'x y' } }, 'x y'],
    [{ name: 'a', type: 'SCALAR', scalar: { value: 1.50004 } }, '1.5'],
    [{ name: 'a', type: 'SCALAR', scalar: { value: 10 } }, '10'],
    [
      {
        name: 'a',
        type: 'RANGES',
        ranges: {
          range: [
            { begin: 5, end: 7 },
            { begin: 1, end: 2 },
          ],
        },
      },
      '[1-2,5-7]',
    ],
    [{ name: 'a', type: 'SET', set: { item: ['b', 'a'] } }, '{a,b}'],
  ] as const)('are stored as text: %j as %s', (attribute, text) => {
    expect(attributeText(attribute)).toBe(text);
  });

  it('are added to seats that are older than the constraint', () => {
    const [offered] = agentOffersOf([on(1, { rack: 'r1', zone: 'z1' })], ROLE, ['rack']);
    if (offered === undefined) throw new Error('no offer');
    const { zone, region, attributes } = offered;
    const traits = { hostname: 'agent-1', zone, region, attributes };
    const before = record({ seats: [seat(), seat({ id: 'other', agentId: 'S2' })] });
    const after = withTraits(before, [{ agentId: 'S1', traits }]);
    expect(after.seats[0]).toMatchObject({ zone: 'z1', region: 'home', attributes: { rack: 'r1' } });
    expect(after.seats[1]).toBe(before.seats[1]);
    expect(withTraits(after, [{ agentId: 'S1', traits }])).toBe(after);
  });

  it('define GROUP_BY groups if the agent has enough resources, and expire without new offers', () => {
    const rules = placementRulesOf(constraintsOf('rack:GROUP_BY'));
    const { judged } = matchWith('rack:GROUP_BY', membersWanted(1), [
      on(1, { rack: 'r1' }),
      on(2, { rack: 'r2' }),
      { ...offer({ id: 'O9', agent: 'S9', hostname: 'small', cpus: 0.1 }), attributes: [rack('r3')] },
    ]);
    const sightings = withSightings(new Map(), judged, rules, 1_000);
    expect(seenValuesOf(sightings, 1_000)).toEqual(new Map([['rack', new Set(['r1', 'r2'])]]));
    expect(seenValuesOf(sightings, 1_001 + SEEN_MS)).toEqual(new Map([['rack', new Set()]]));
    const later = withSightings(sightings, judged.slice(0, 1), rules, 1_001 + SEEN_MS);
    expect([...(later.get('rack')?.keys() ?? [])]).toEqual(['r1']);
  });
});
