import { BUILD } from '../../base/build.ts';
import { withDeadline } from '../../base/deadline.ts';
import { command, type Message, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { isBeforeLastRelease, LAST_RELEASE } from '../../protocol/last-release.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { findReleaseBeforeUpdate } from '../../protocol/released-sentences.ts';
import { stepName } from '../../reconcile/updates/update-target.ts';
import { findMembers } from '../../runtime/direct/find-members.ts';
import { createConnector } from '../../runtime/http/connector.ts';

/* A member keeps its supervisor until an update, so a scheduler of the last release may run members of any earlier one. */

/** The build of each living member's supervisor, by slot. */
export type Builds = ReadonlyMap<string, string>;

const FIND_MS_MAX = 20_000;
const ANSWER_MS_MAX = 5_000;

/** Leaves out the members that cannot be found or reached from here. The scheduler warns of those. */
export async function askSupervisors(options: SchedulerOptions, clock: Clock): Promise<Builds> {
  const never = new AbortController().signal;
  const builds = new Map<string, string>();

  const finding = withDeadline(clock, FIND_MS_MAX, never, () => findMembers(options, [], undefined));
  const found = await finding.catch(() => null);
  if (found === null) return builds;

  const connector = createConnector({ orderKey: () => found.orderKey });
  const asked = found.addresses.map(async ({ seat, url }) => {
    if (url === null) return;

    const status = await withDeadline(clock, ANSWER_MS_MAX, never, (signal) =>
      connector.members.status(url, null, signal),
    );
    if (status.seat === seat) builds.set(status.slot, status.build);
  });
  await Promise.allSettled(asked);
  await connector.close();

  return builds;
}

/** Only the plan `update` names a member's release, and only if that may differ from the scheduler's. */
function buildsIn({ build, members, plans }: PublishedView): Builds {
  const phases = plans.find(({ name }) => name === 'update')?.phases ?? [];
  const steps = phases.flatMap((phase) => phase.steps);
  const builds = new Map<string, string>();

  for (const { slot, phase } of members) {
    const step = steps.find(({ name }) => name === stepName(slot));
    if (phase !== null) builds.set(slot, findReleaseBeforeUpdate(step?.message ?? '') ?? build);
  }
  return builds;
}

/** A cluster that must first be rescued cannot be updated. */
export function isRescue({ bootstrap }: SchedulerOptions): boolean {
  return bootstrap === 'adopt' || bootstrap === 'restore';
}

/** @param view that of the running scheduler, which also knows the members that cannot be reached from here */
export function objectToOlderMembers(
  asked: Builds,
  view: PublishedView | null,
): { readonly problem: string; readonly advice: Message } | null {
  const builds = new Map([...(view === null ? [] : buildsIn(view)), ...asked]);
  const older = [...builds.keys()].filter((slot) => isBeforeLastRelease(builds.get(slot) ?? '')).sort();
  if (older.length === 0) return null;

  const problem = `the supervisor of ${older.join(', ')} is older than release ${LAST_RELEASE}`;
  const force = builds.size < 3 ? ['--force'] : [];
  const update = command('update start', '--wait', ...force);
  if (view?.build === BUILD) return { problem, advice: sentences`Run ${update} first.` };

  const through = sentences`Install release ${LAST_RELEASE}, run its ${command('start')} and ${update}, and restart the proxies.`;
  return { problem, advice: sentences`${through} Then install this release again.` };
}
