import type { Observation } from './observation.ts';

/* One clock is not evidence (rule H2). The members' clocks are the scheduler's second opinion. */

/** Clocks that are closer than this agree. */
const AGREEING_MS = 60_000;

type Seen = Pick<Observation, 'wallMs' | 'members'>;

export interface Times {
  /** For whatever must not happen too early. */
  readonly earliestMs: number;
  /** The time that most hosts have. Of two times, it is the later one. */
  readonly commonMs: number;
  /** For whatever must not end too early. No single member can move it. */
  readonly latestMs: number;
  /** {@link earliestMs}, or `null` if only the scheduler's clock is known. */
  readonly confirmedMs: number | null;
}

/** How far each member's clock is ahead of the scheduler's, by seat ID. It is 0 if the two agree. */
export function clockOffsetsOf({ wallMs, members }: Seen): ReadonlyMap<string, number> {
  const offsets = new Map<string, number>();
  for (const [seat, { status, ageMs }] of members) {
    if (status?.wallMs === undefined) continue;
    const offsetMs = Math.round(status.wallMs + ageMs - wallMs);
    offsets.set(seat, Math.abs(offsetMs) < AGREEING_MS ? 0 : offsetMs);
  }
  return offsets;
}

export function timesOf(seen: Seen): Times {
  const { wallMs } = seen;
  const offsets = [0, ...clockOffsetsOf(seen).values()].sort((one, other) => one - other);
  const earliestMs = wallMs + Math.min(...offsets);
  const commonMs = wallMs + (offsets[Math.floor(offsets.length / 2)] ?? 0);
  const confirmedMs = offsets.length > 1 ? earliestMs : null;
  return { earliestMs, commonMs, latestMs: Math.max(wallMs, commonMs), confirmedMs };
}
