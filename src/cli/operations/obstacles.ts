import type { PublishedView } from '../../protocol/api/view.ts';

type Obstacle = PublishedView['blocked'][number];

/** A blocked step is reported only after this delay, because short waits are normal during startup. */
const AGE_MS_MIN = 3_000;

/** Returns a function that reports each entry in `view.blocked` once, after it has lasted for `AGE_MS_MIN`. */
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

/** The key omits the message, because the message can contain changing counts. */
const keyOf = ({ slot, code }: Obstacle): string => `${slot ?? ''} ${code}`;
