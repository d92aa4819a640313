import type { PodVerb } from '../../src/reconcile/commands/pod-commands.ts';
import type { Fault, Injection } from './fault.ts';
import type { World } from './world.ts';

/* Operator commands for members, sent at random times. The scheduler must reject or defer unsafe commands. */

const BY = 'an operator';

/** Returns a random slot from the cluster record, or `etcd-0` if there are no seats. */
function anySlot({ world, random }: Injection): string {
  const slots = (world.record()?.seats ?? []).map(({ slot }) => slot);
  return slots.length === 0 ? 'etcd-0' : random.pick(slots);
}

function sendPodCommand(world: World, verb: PodVerb, slot: string, force = false): void {
  world.send({ kind: 'pod', verb, slot, by: BY, force });
}

/** Creates a fault that sends a pod command, sometimes followed by a second command that may overlap the first. */
function podCommand(verb: PodVerb, participle: string): Fault {
  return {
    name: `member ${verb}`,
    inject: async (context) => {
      const { world, random, say } = context;
      const force = random.chance(0.15);
      const slot = anySlot(context);
      say(`an operator requests that ${slot} be ${participle}${force ? ', forced' : ''}`);
      sendPodCommand(world, verb, slot, force);
      if (!random.chance(0.4)) return;
      await world.run(random.between(0, 6_000));
      const next = random.chance(0.5) ? slot : anySlot(context);
      sendPodCommand(world, random.pick(['restart', 'replace', 'pause', 'resume']), next);
    },
  };
}

export const POD_COMMANDS: readonly Fault[] = [
  podCommand('restart', 'restarted'),
  podCommand('replace', 'replaced'),
  {
    name: 'member pause',
    inject: async (context) => {
      const { world, random, say } = context;
      const slot = anySlot(context);
      say(`${slot} is paused for a while`);
      sendPodCommand(world, 'pause', slot, random.chance(0.15));
      await world.run(random.between(0, 40_000));
      if (random.chance(0.8)) sendPodCommand(world, 'resume', slot);
    },
  },
  {
    name: 'leader move',
    inject: async (context) => {
      const { world, random, say } = context;
      const to = random.chance(0.5) ? null : anySlot(context);
      say(`an operator requests a leadership transfer to ${to ?? 'the most suitable member'}`);
      world.send({ kind: 'move-leader', to, by: BY });
      await world.run(random.between(0, 2_000));
    },
  },
  {
    name: 'recovery paused',
    inject: async ({ world, random, say }) => {
      say('the recovery plan is paused for a while');
      sendRecoveryCommand(world, 'interrupt');
      await world.run(random.between(0, 60_000));
      if (random.chance(0.8)) sendRecoveryCommand(world, 'continue');
    },
  },
];

export function sendRecoveryCommand(world: World, verb: 'interrupt' | 'continue'): void {
  world.send({ kind: 'plan', plan: 'recovery', verb, step: null, force: false, by: BY });
}

/** Resumes the recovery plan and every pod unconditionally, because a pause may still be pending. */
export function resumeAll(world: World): void {
  sendRecoveryCommand(world, 'continue');
  for (const slot of new Set((world.record()?.seats ?? []).map((seat) => seat.slot))) {
    sendPodCommand(world, 'resume', slot);
  }
}
