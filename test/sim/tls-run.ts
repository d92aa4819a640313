import { assert } from '../../src/base/assert.ts';
import type { TlsCommand } from '../../src/reconcile/commands/tls-commands.ts';
import type { Chance } from './prng.ts';
import { type Stage, switchOff, switchOn } from './recovery/disaster.ts';
import { formCluster, HEALTHY_WITHIN_MS, settle } from './settling.ts';
import type { World, WorldOptions } from './world.ts';

/* The scenario `tls`. Consecutive seeds take the stories in turn. */

export interface TlsRun extends Stage {
  /** Injects one of the usual faults. */
  disturb(): Promise<void>;
  /** Causes one of the usual disasters, and repairs the cluster. */
  strike(): Promise<void>;
}

const HOUR_MS = 3_600_000;
const SHORT_LIFETIME_MS = 30_000;

const tlsOption = (isRequired: boolean, lifetimeMs = 24 * HOUR_MS) => ({ tls: { isRequired, lifetimeMs } });

const STORIES = [
  { option: tlsOption(false), play: switchOnAndOff },
  { option: tlsOption(true, SHORT_LIFETIME_MS), play: expireEverything },
  { option: tlsOption(true), play: rotateUnderFaults },
  { option: tlsOption(false), play: turnAround },
  { option: tlsOption(true, SHORT_LIFETIME_MS), play: loseAuthorityKey },
  { option: tlsOption(true), play: forgetOptionAndRecord },
] as const;

export function tlsScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (run: TlsRun) => Promise<void> } {
  const random = chance.stream('tls');
  const { option, play } = STORIES[seed % STORIES.length] ?? STORIES[0];
  const size = random.pick([1, 3, 3, 3, 5]);
  const world = {
    size,
    hosts: size + 2,
    latencyMs: random.pick([0.3, 1, 5]),
    isElected: random.chance(0.2),
    hasTls: true,
    spec: option,
  };
  return {
    world,
    play: async (run) => {
      const { tlsChecks } = run.world;
      if (option.tls.isRequired) tlsChecks.forbidden = ['http'];
      else tlsChecks.promised = ['http'];
      await formCluster(run.world, random.between(0, 5_000));
      await play(run);
    },
  };
}

async function switchOnAndOff(run: TlsRun): Promise<void> {
  const { world } = run;
  const { tlsChecks } = world;
  for (const [old, next] of [
    ['http', 'https'],
    ['https', 'http'],
  ] as const) {
    run.say(`the cluster is switched to ${next}`);
    [tlsChecks.promised, tlsChecks.forbidden] = [[old], []];
    world.startWith(tlsOption(next === 'https'));
    await carryOut(run, next === 'https' ? 'enable' : 'disable', () =>
      serves(world, next, ['http', 'https']),
    );
    run.say(`${old} is closed`);
    tlsChecks.promised = [next];
    await carryOut(run, 'close', () => serves(world, next, [next]));
    tlsChecks.forbidden = [old];
  }
  await settle(run);
  assert(world.record()?.tls === undefined, 'the record still has a TLS state');
}

/** The operator changes their mind in the middle of a switch. */
async function turnAround(run: TlsRun): Promise<void> {
  const { world, random, say } = run;
  say('the cluster is switched to https, and soon back');
  world.startWith(tlsOption(true));
  const untilMs = world.clock.monotonicMs() + random.between(2_000, 15_000 * world.size);
  await insist(world, 'enable', () => world.clock.monotonicMs() >= untilMs);
  world.startWith(tlsOption(false));
  await carryOut(run, 'disable', () => world.record()?.tls?.wanted !== 'required');
  await carryOut(run, 'close', () => world.record()?.tls === undefined && serves(world, 'http', ['http']));
  await settle(run);
}

async function rotateUnderFaults(run: TlsRun): Promise<void> {
  const { world, random, say } = run;
  const [host = ''] = world.seatHosts();
  if (random.chance(0.5)) {
    say(`${host} loses its key`);
    switchOff(run, [host]);
    world.tls?.loseFiles(host);
    switchOn(run, [host]);
  }
  const old = signersOf(world);
  say('the certificate authority is replaced');
  await carryOut(run, 'rotate-ca', () => hasNewAuthority(world, old));
  await settle(run);
  await run.strike();
}

/** All certificates expire while the scheduler is away. It then takes a while to reach some of the members. */
async function expireEverything(run: TlsRun): Promise<void> {
  const { world, random, say } = run;
  const before = identityOf(world);
  const awayMs = SHORT_LIFETIME_MS + random.between(1_000, 60_000);
  say('the schedulers are away until all certificates have expired');
  world.killScheduler('for a long time', awayMs, 'all');
  await world.run(awayMs - 500);
  for (const host of world.seatHosts()) if (random.chance(0.7)) world.killEtcd(host);
  const slow = random.shuffle(world.seatHosts()).slice(0, random.integer(0, world.size));
  if (slow.length > 0) say(`no certificate can be stored on ${slow.join(', ')} for a while`);
  world.tls?.refuseOn(slow);
  await world.run(random.between(0, 6 * world.unreachableTimeoutMs));
  world.tls?.refuseOn([]);
  await settle(run, { idleMs: 2 * SHORT_LIFETIME_MS });
  assert(
    identityOf(world) === before,
    `an expiry changed the cluster from ${before} to ${identityOf(world)}`,
  );
}

async function loseAuthorityKey(run: TlsRun): Promise<void> {
  const { world, random, say } = run;
  const [before, old] = [identityOf(world), signersOf(world)];
  say('the key of the certificate authority is lost');
  world.tls?.authorities.loseKeys();
  world.killScheduler('together with the key', 1_000, 'all');
  await world.run(random.between(0, 4 * SHORT_LIFETIME_MS));
  await insist(world, 'rotate-ca', () => hasNewAuthority(world, old), true);
  await settle(run);
  assert(
    identityOf(world) === before,
    `a lost key changed the cluster from ${before} to ${identityOf(world)}`,
  );
}

async function forgetOptionAndRecord(run: TlsRun): Promise<void> {
  const { world, random, say } = run;
  const old = signersOf(world);
  say('the scheduler restarts without --tls');
  world.startWith(tlsOption(false));
  await world.run(random.between(0, 20_000));
  if (random.chance(0.7)) {
    say('the record is lost');
    await world.wipeRecord();
    await settle(run);
    world.killEtcd(random.pick(world.seatHosts()));
    await settle(run, { idleMs: 0 });
  }
  await run.disturb();
  await settle(run);
  assert(signersOf(world).join() === old.join(), 'the cluster has another certificate authority');
}

/** Gives a command, lets something go wrong while it is carried out, and waits for its result. */
async function carryOut(run: TlsRun, verb: TlsCommand['verb'], isDone: () => boolean): Promise<void> {
  const { world, random } = run;
  const untilMs = world.clock.monotonicMs() + random.between(0, 8_000 * world.size);
  await insist(world, verb, () => isDone() || world.clock.monotonicMs() >= untilMs);
  await run.disturb();
  await world.run(random.between(0, 10_000));
  await settle(run, { idleMs: 0 });
  await insist(world, verb, isDone);
}

const REPEAT_MS = 10_000;

/** Repeats a command, which a crash may have swallowed. A single member can only be restarted by force. */
async function insist(
  world: World,
  verb: TlsCommand['verb'],
  isDone: () => boolean,
  force = false,
): Promise<void> {
  const signer = world.record()?.tls?.signer?.id;
  let sentAtMs = Number.NEGATIVE_INFINITY;
  const attend = (): boolean => {
    if (isDone()) return true;
    // Repeating this command after it has been carried out would start another rotation.
    const isOver = verb === 'rotate-ca' && world.record()?.tls?.authorities.every(({ id }) => id !== signer);
    if (world.schedulerRuns && isOver !== true && world.clock.monotonicMs() - sentAtMs >= REPEAT_MS) {
      sentAtMs = world.clock.monotonicMs();
      const order = {
        kind: 'tls',
        verb,
        force: force || world.record()?.size === 1,
        by: 'operator',
      } as const;
      world.send(order, ({ message }) => {
        if (message.includes('this would close http')) world.send({ ...order, verb: 'disable' });
      });
    }
    return false;
  };
  await world.runUntil(`tls ${verb} has taken effect`, attend, HEALTHY_WITHIN_MS);
}

function serves(world: World, peerScheme: string, clientSchemes: readonly string[]): boolean {
  const running = [...world.etcd.running];
  return (
    running.length === world.size &&
    running.every(
      ({ commandLine: flags, serving }) =>
        serving && flags.peerScheme === peerScheme && flags.clientSchemes.join() === clientSchemes.join(),
    )
  );
}

function signersOf(world: World): string[] {
  return [...new Set([...world.etcd.running].flatMap(({ tls }) => tls?.certificate().authority ?? []))];
}

function hasNewAuthority(world: World, old: readonly string[]): boolean {
  const trusted = new Set([...world.etcd.running].flatMap(({ tls }) => tls?.trusted ?? []));
  const isAtRest = world.record()?.tls?.change === null;
  return isAtRest && serves(world, 'https', ['https']) && old.every((id) => !trusted.has(id));
}

function identityOf(world: World): string {
  const record = world.record();
  const members = record?.seats.map(({ id, data }) => `${id}/${data?.memberId}`).toSorted();
  return `epoch ${record?.epoch.number} with ${members?.join(', ')}`;
}
