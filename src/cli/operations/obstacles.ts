import type { PublishedView } from '../../protocol/api/view.ts';

type Obstacle = PublishedView['blocked'][number];

/** How long a step must be blocked before the CLI reports it. Shorter waits are normal during startup. */
const AGE_MS_MIN = 3_000;

/** Creates a filter that returns each entry of `view.blocked` once, after the entry has lasted `AGE_MS_MIN`. */
export function createObstacleWatch(): (view: PublishedView) => readonly Obstacle[] {
  let known = new Map<string, { readonly sinceMs: number; isReported: boolean }>();
  return ({ blocked, atMs }) => {
    const before = known;
    known = new Map(
      blocked.map((obstacle) => [
        keyOf(obstacle),
        before.get(keyOf(obstacle)) ?? { sinceMs: atMs, isReported: false },
      ]),
    );
    return blocked.filter((obstacle) => {
      const state = known.get(keyOf(obstacle));
      if (state === undefined || state.isReported || atMs - state.sinceMs < AGE_MS_MIN) return false;
      state.isReported = true;
      return true;
    });
  };
}

/** Identifies an obstacle. Ignores the message, whose numbers can change while the cause stays the same. */
const keyOf = ({ slot, code }: Obstacle): string => `${slot ?? ''} ${code}`;
