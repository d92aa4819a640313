import { assert } from '../../src/base/assert.ts';
import { DAY_MS } from '../../src/base/duration.ts';
import type { Identity } from '../../src/proxy/certificate/certificate-keeper.ts';
import type { Chance } from './prng.ts';
import type { Stage } from './recovery/disaster.ts';
import { formCluster, HEALTHY_WITHIN_MS, settle } from './settling.ts';
import { handshakeProblem } from './sim-proxy.ts';
import type { World, WorldOptions } from './world.ts';

/* The scenario `harm`. Only the scheduler's host is sick, so no client may ever be turned away (rule H1). */

interface HarmRun extends Stage {
  /** Advances time, and fails as soon as a client is turned away. */
  watch(durationMs: number): Promise<void>;
  readonly alice: Identity;
}

const TLS = { isRequired: true, lifetimeMs: 365 * DAY_MS };
const SKEWS_MS = [2 * 3_600_000, 150 * DAY_MS, 9 * 365 * DAY_MS, -400 * DAY_MS];

const AILMENTS: readonly ((run: HarmRun) => Promise<void>)[] = [
  async ({ world, random, say, watch }) => {
    world.sickHost.skewMs = random.pick(SKEWS_MS);
    say(`the scheduler starts with a clock that is ${world.sickHost.skewMs / DAY_MS} days ahead`);
    world.killScheduler('to start it with a wrong clock', 1_000, 'all');
    await watch(random.between(20_000, 60_000));
    if (random.chance(0.5)) world.killScheduler('to correct its clock', 1_000, 'all');
    world.sickHost.skewMs = 0;
  },
  async ({ world, say, watch }) => {
    say('the scheduler loses the key of the certificate authority');
    world.tls?.authorities.loseKeys();
    world.killScheduler('together with the key', 1_000, 'all');
    await watch(20_000);
  },
  async ({ world, random, say, watch }) => {
    world.sickHost.store = random.pick(['refuses', 'hangs'] as const);
    say(`the scheduler’s store ${world.sickHost.store}`);
    if (random.chance(0.5)) world.killScheduler('so that it must store its record', 1_000, 'all');
    await watch(random.between(20_000, 120_000));
    world.sickHost.store = 'works';
  },
  async ({ world, say, watch }) => {
    say('the scheduler loses its record');
    await world.wipeRecord();
    await watch(30_000);
  },
];

export function harmScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const random = chance.stream('harm');
  const size = random.pick([1, 3, 3]);
  const world = {
    size,
    hosts: size + 1,
    latencyMs: 1,
    hasTls: true,
    isArchived: random.chance(0.3),
    spec: { tls: TLS },
  };
  // Consecutive seeds begin with each ailment in turn, and then with the rotation.
  const first = AILMENTS[seed % (AILMENTS.length + 1)];
  const play = async (stage: Stage): Promise<void> => {
    const run = await startClients(stage);
    if (first === undefined) await forceAnotherCommand(run);
    else {
      for (const ailment of [first, random.pick(AILMENTS)]) await ailment(run);
      await run.watch(20_000);
    }
    await settle(stage);
  };
  return { world, play };
}

async function startClients(stage: Stage): Promise<HarmRun> {
  const { world } = stage;
  await formCluster(world, 0);
  const proxy = world.startProxy();
  const alice = await issue(world);
  await world.runUntil('the proxy serves', () => proxy() === null, HEALTHY_WITHIN_MS);
  const isHarmed = (): boolean => {
    for (const [name, problem] of Object.entries({
      'the proxy': proxy(),
      alice: directProblem(world, alice),
    }))
      assert(problem === null, `H1 violated: ${name} is turned away: ${problem}`);
    return false;
  };
  const watch = async (durationMs: number): Promise<void> => {
    const untilMs = world.clock.monotonicMs() + durationMs;
    await world.runUntil(
      'time passes',
      () => isHarmed() || world.clock.monotonicMs() >= untilMs,
      2 * durationMs,
    );
  };
  return { ...stage, alice, watch };
}

async function issue(world: World): Promise<Identity> {
  const request = {
    name: 'alice',
    by: 'operator',
    kind: 'client',
    publicKey: 'alice',
    lifetimeMs: null,
  } as const;
  const issuing = world.scheduler()?.certificates.issue(request);
  await world.run(1_000);
  const answer = await issuing;
  assert(answer !== undefined && !('outcome' in answer), 'alice gets no certificate');
  return { key: 'alice', cert: answer.certificate, ca: answer.ca };
}

function directProblem(world: World, identity: Identity): string | null {
  const urls = [...world.etcd.running].map(({ host }) => `https://${host}`);
  return urls.flatMap((url) => handshakeProblem(world, url, identity) ?? [])[0] ?? null;
}

/** A rotation waits for alice, and somebody adds `--force` to a command that does not name her (rule H3). */
async function forceAnotherCommand({ world, random, say, alice }: HarmRun): Promise<void> {
  const command = { kind: 'tls', by: 'operator', force: false } as const;
  world.send({ ...command, verb: 'rotate-ca', interrupt: world.size === 1 });
  const isWaiting = (): boolean =>
    world.blocked().some(({ message }) => message.includes('waiting for alice'));
  await world.runUntil('the rotation waits for alice', isWaiting, HEALTHY_WITHIN_MS);
  const verb = random.pick(['close', 'enable'] as const);
  say(`somebody runs tls ${verb} --force`);
  world.send({ ...command, verb, force: true });
  await world.run(60_000);
  // The model's authorities do not vouch for their successors, so alice gets the new ca.pem.
  const ca =
    world
      .record()
      ?.tls?.authorities.map(({ certificate }) => certificate)
      .join('') ?? '';
  assert(directProblem(world, { ...alice, ca }) === null, 'H3 violated: alice is locked out');
  await issue(world);
}
