import type { PlanVerb } from '../../src/reconcile/commands/plan-commands.ts';
import type { Fault, Injection } from './fault.ts';
import { NEXT_VERSION } from './model-versions.ts';
import { type SimOptions, simArtifact, simEtcdOptions } from './sim-config.ts';

/*
 * Faults that restart the scheduler with different options. An operator then starts, pauses, forces or cancels the
 * rollout at random times.
 */

/** The resource settings to choose from. Every run starts with the first entry. */
const RESOURCES = [
  { cpus: 1, memMb: 512, diskMb: 2048 },
  { cpus: 2.5, memMb: 1024, diskMb: 2048 },
  // More CPU than an agent has left while the old member runs.
  { cpus: 3.95, memMb: 512, diskMb: 2048 },
  { cpus: 1, memMb: 512, diskMb: 4000 },
];
const ARTIFACTS = [1, 2, 3];
const ETCD = [10_000, 5_000].map((snapshotCount) => simEtcdOptions({ snapshotCount }));

/** Picks an artifact with the currently requested etcd version, to avoid an accidental downgrade. */
function otherArtifact({ world, random }: Injection): string {
  return simArtifact(random.pick(ARTIFACTS), world.requestedEtcd);
}

function otherOptions(context: Injection): SimOptions {
  const { random } = context;
  const strategy = random.chance(0.2)
    ? ({ updateStrategy: random.pick(['serial', 'canary'] as const) } as const)
    : {};
  switch (random.pick(['artifact', 'artifact', 'etcd', 'resources', 'all'] as const)) {
    case 'artifact':
      return { ...strategy, artifact: otherArtifact(context) };
    case 'etcd':
      return { ...strategy, etcd: random.pick(ETCD) };
    case 'resources':
      return { ...strategy, resources: random.pick(RESOURCES) };
    case 'all':
      return {
        ...strategy,
        artifact: otherArtifact(context),
        etcd: random.pick(ETCD),
        resources: random.pick(RESOURCES),
      };
  }
}

/**
 * Upgrades etcd to the next minor version. With an archive, the rollout waits for a full backup.
 * @param before runs after the scheduler has been restarted with the new options, and before the rollout starts.
 */
export async function upgradeEtcd(context: Injection, before?: () => Promise<void>): Promise<void> {
  const { world, random, say } = context;
  say(`an operator upgrades etcd to ${NEXT_VERSION}`);
  world.startWith({ artifact: simArtifact(random.pick(ARTIFACTS), NEXT_VERSION) });
  await world.run(random.between(500, 10_000));
  await before?.();
  sendPlanCommand(context, 'start');
  await world.run(random.between(0, 60_000));
}

/** Downgrades etcd at a random time during or after an upgrade, then upgrades it again with 50% probability. */
export async function downgradeEtcd(context: Injection): Promise<void> {
  const { world, random, say } = context;
  await world.run(random.between(0, 120_000));
  say('an operator downgrades etcd to the previous minor version');
  world.startWith({ artifact: simArtifact(random.pick(ARTIFACTS)) });
  await world.run(random.between(500, 10_000));
  sendPlanCommand(context, 'start');
  await world.run(random.between(0, 120_000));
  if (random.chance(0.5)) await upgradeEtcd(context);
}

function sendPlanCommand({ world, random }: Injection, verb: PlanVerb): void {
  const slot = `etcd-${random.integer(0, world.size)}`;
  const targetsStep = verb === 'forceComplete' || (verb === 'restart' && random.chance(0.5));
  world.send({
    kind: 'plan',
    plan: 'update',
    verb,
    step: targetsStep ? `${slot}:[server]` : null,
    force: random.chance(0.2),
    by: 'an operator',
  });
}

export const ROLLOUT_FAULTS: readonly Fault[] = [
  {
    name: 'options rolled out',
    inject: async (context) => {
      const { world, random, say } = context;
      say('the scheduler is restarted with different options, and an operator starts the rollout');
      world.startWith(otherOptions(context));
      await world.run(random.between(500, 10_000));
      sendPlanCommand(context, 'start');
      if (random.chance(0.5)) await world.run(random.between(0, 60_000));
    },
  },
  {
    name: 'roll-out disturbed',
    inject: async (context) => {
      const { world, random, say } = context;
      say('a rollout starts, and an operator sends other commands meanwhile');
      world.startWith(otherOptions(context));
      await world.run(random.between(500, 10_000));
      sendPlanCommand(context, 'start');
      for (let count = random.integer(1, 4); count > 0; count -= 1) {
        await world.run(random.between(0, 25_000));
        if (random.chance(0.3)) world.startWith(otherOptions(context));
        else
          sendPlanCommand(
            context,
            random.pick(['start', 'interrupt', 'continue', 'restart', 'forceComplete'] as const),
          );
      }
    },
  },
];
