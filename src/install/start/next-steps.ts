import { assess } from '../../assessment/assess.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { PlatformName } from '../setup/platform-name.ts';
import { closingSteps } from './closing.ts';
import type { Platform } from './platform.ts';
import { when } from './steps.ts';

/** What the operator should do once the cluster serves. */
export function nextSteps(
  view: PublishedView,
  platform: Pick<Platform, 'command'>,
  name: PlatformName,
): readonly string[] {
  const next = (...words: readonly string[]): string => `Next: ${platform.command(...words).typed}`;
  if (view.move?.state === 'waiting')
    return ['Move each client to a proxy, one at a time. See docs/migrate.md.', next('move-in', 'rehearse')];

  const closing = closingSteps(view, platform);
  if (closing.length > 0) return closing;

  const update = view.plans.find((plan) => plan.name === 'update');
  if (update !== undefined && update.status !== 'COMPLETE') {
    const words = (update.command ?? 'update status').split(' ');
    const cost = words.includes('--force') ? ' Clients cannot write while a member restarts.' : '';
    return [`The members do not have the new options or release yet.${cost}`, next(...words)];
  }

  if (!assess(view).problems.some(({ code }) => code === 'drill-unproven')) return [];
  const needs = `A drill runs on this machine. It needs the members’ version of etcd in PATH, and reads ${view.archive?.place}.`;
  return [...when(name !== 'systemd', needs), next('drill', 'run', 'lose-majority')];
}
