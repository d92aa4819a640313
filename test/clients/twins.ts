import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import { clock, until } from '../wait.ts';
import { type Cluster, type Member, STEP_MS_MAX } from './init-cluster.ts';
import type { Keys } from './keys.ts';
import type { Holding, Library } from './libraries.ts';
import type { Program } from './program.ts';

/** A client behind the proxy, and its twin, which connects directly to the same member and knows no other. */
export interface Pair {
  readonly library: Library;
  readonly program: Program;
  readonly member: Member;
  readonly names: { readonly proxied: string; readonly direct: string };
}

type Fate = 'kept' | 'silent' | `lost: ${string}`;

export interface Outcome {
  readonly pair: Pair;
  readonly holding: Holding;
  proxied: Fate;
  direct: Fate;
}

const SIDES = ['proxied', 'direct'] as const;
const CONNECTIONS_MAX = 30;
const POLL_MS = 2_000;

/** Returns a pair for each member. The proxy chooses the member, so this may leave some clients unused. */
export async function connectPairs(
  cluster: Cluster,
  members: readonly Member[],
  library: Library,
  program: Program,
): Promise<readonly Pair[]> {
  const pairs = new Map<Member, Pair>();
  for (let count = 0; pairs.size < members.length; count += 1) {
    expect(count, 'connections until the proxy has used each member').toBeLessThan(CONNECTIONS_MAX);
    const name = `${library.name.replace(' ', '-')}-${randomUUID()}`;
    const names = { proxied: `${name}-proxied`, direct: `${name}-direct` };
    const memberId = await program.ask(names.proxied, 'connect', cluster.addresses[library.address]);
    const member = members.find(({ id }) => id === BigInt(memberId)) ?? expect.unreachable(memberId);
    if (pairs.has(member)) continue;
    expect(await program.ask(names.direct, 'connect', member.url)).toBe(memberId);
    pairs.set(member, { library, program, member, names });
  }
  return [...pairs.values()];
}

async function forEachClient(
  pairs: readonly Pair[],
  act: (name: string, pair: Pair) => Promise<unknown>,
): Promise<void> {
  for (const pair of pairs) await Promise.all(SIDES.map((side) => act(pair.names[side], pair)));
}

export async function takeHoldings(keys: Keys, pairs: readonly Pair[], leaseSeconds: number): Promise<void> {
  await forEachClient(pairs, (name, { program }) => program.ask(`${name}/old-watch`, 'watch'));
  await keys.compact();
  await forEachClient(pairs, async (name, { program, library }) => {
    await program.ask(`${name}/watch`, 'watch');
    await program.ask(`${name}/lease`, 'lease', leaseSeconds);
    await program.ask(`${name}/lock`, 'lock', leaseSeconds);
    if (!library.canWait) return;
    // The oldest key below a lock's name holds it.
    await keys.put(`${name}/wait/holder`);
    program.send(`${name}/wait`, 'lock', leaseSeconds);
    await until(`${name} to wait`, STEP_MS_MAX, () => keys.leaseBelow(`${name}/wait`));
  });
}

/**
 * Changes the watched keys, frees the locks that are waited for, and sees what still works. The measure of time is a new
 * lease that nobody renews: one with more time left has been renewed since, and what is silent until it expires is lost.
 * A twin is not waited for if its client behind the proxy has kept the holding.
 */
export async function tryHoldings(
  keys: Keys,
  pairs: readonly Pair[],
  leaseSeconds: number,
): Promise<readonly Outcome[]> {
  await forEachClient(pairs, async (name, { program }) => {
    expect(program.said(`${name}/wait`, 'ok'), 'a lock that is still taken').toBeUndefined();
    await keys.put(`${name}/watch`);
    await keys.put(`${name}/old-watch`);
    await keys.remove(`${name}/wait/holder`);
    program.send(`${name}/put`, 'put');
  });
  const unrenewed = await keys.grant(leaseSeconds);
  const outcomes = pairs.flatMap((pair) =>
    holdingsOf(pair.library).map(
      (holding): Outcome => ({ pair, holding, proxied: 'silent', direct: 'silent' }),
    ),
  );
  const isOpen = ({ proxied, direct }: Outcome): boolean =>
    proxied === 'silent' || (proxied !== 'kept' && direct === 'silent');
  for (let secondsLeft = leaseSeconds; secondsLeft > 0 && outcomes.some(isOpen); ) {
    await clock.sleep(POLL_MS);
    secondsLeft = await keys.secondsLeft(unrenewed);
    for (const outcome of outcomes.filter(isOpen))
      for (const side of SIDES) outcome[side] = await fateOf(keys, outcome, side, secondsLeft);
  }
  return outcomes;
}

function holdingsOf({ canWait }: Library): readonly Holding[] {
  const common = ['put', 'watch', 'old-watch', 'lease', 'lock'] as const;
  return canWait ? [...common, 'wait'] : common;
}

async function fateOf(
  keys: Keys,
  { pair: { program, names }, holding }: Outcome,
  side: keyof Pair['names'],
  unrenewedSeconds: number,
): Promise<Fate> {
  const key = `${names[side]}/${holding}`;
  const failure = program.said(key, 'failed');
  if (failure !== undefined && holding === 'put') {
    // One failed write is no loss: Node's library refuses all for some seconds after a dropped connection.
    program.send(key, 'put');
    return 'silent';
  }
  if (failure !== undefined) return `lost: ${program.said(key, 'warned') ?? failure}`;
  if (holding === 'lease' || holding === 'lock') {
    const lease = await keys.leaseBelow(key);
    if (lease === undefined) return 'lost: the key is gone';
    // etcd rounds to seconds.
    return (await keys.secondsLeft(lease)) > unrenewedSeconds + 1 ? 'kept' : 'silent';
  }
  const news = holding === 'watch' || holding === 'old-watch' ? 'changed' : 'ok';
  return program.said(key, news) === undefined ? 'silent' : 'kept';
}

export const describeOutcome = ({ pair: { library, member }, holding, proxied, direct }: Outcome): string =>
  `${library.name} on ${member.seat.slot}, ${holding}: ${proxied} (its twin: ${direct})`;
