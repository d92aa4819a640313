import type { Offer } from '../../mesos/wire.ts';

/** The time for which an operator has scheduled maintenance of a machine, in Unix milliseconds. */
export interface MaintenanceWindow {
  readonly startMs: number;
  /** `null` if the window is open-ended. */
  readonly endMs: number | null;
}

/**
 * How far ahead of scheduled maintenance a member may be moved. Maintenance that is further away may still be
 * rescheduled.
 */
export const HORIZON_MS = 24 * 3_600_000;

export function windowOf({ start, duration }: NonNullable<Offer['unavailability']>): MaintenanceWindow {
  const startMs = start.nanoseconds / 1e6;
  return { startMs, endMs: duration === undefined ? null : startMs + duration.nanoseconds / 1e6 };
}

/** Mesos lists a window until the operator removes it, also after its end. */
export function isOver({ endMs }: MaintenanceWindow, wallMs: number): boolean {
  return endMs !== null && endMs <= wallMs;
}

/** Whether members should keep away, because the window is open or opens within a day (rule H14). */
export function isNear(window: MaintenanceWindow, wallMs: number): boolean {
  return !isOver(window, wallMs) && window.startMs - wallMs <= HORIZON_MS;
}
