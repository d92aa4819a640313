import { sentences } from '../../base/message.ts';
import { askSupervisors, type Builds, objectToOlderMembers } from '../check/older-members.ts';
import { SetupError } from '../setup/setup.ts';
import type { Observation } from './plan.ts';
import type { Waiter } from './waiting.ts';

/** Rejects if a living member's supervisor is older than the last release, unless this start adopts a bare service. */
export async function refuseOlderMembers(
  { wanted, service, sighting }: Observation,
  waiter: Waiter,
): Promise<void> {
  if (wanted.adoption !== undefined && service.installed?.fingerprint !== wanted.fingerprint) return;

  const view = sighting.state === 'answers' ? sighting.view : null;
  // From afar, the members are seldom in reach, so only a scheduler's silence is worth the wait.
  const isWorthAsking = service.hasState === true || (view === null && service.installed !== null);
  const asked: Builds = isWorthAsking
    ? await waiter.wait('for the members’ releases', askSupervisors(wanted.options, waiter.clock))
    : new Map();

  const objection = objectToOlderMembers(asked, view);
  if (objection === null) return;

  throw new SetupError('check-failed', objection.problem, {
    hint: sentences`Nothing was changed. ${objection.advice}`,
  });
}
