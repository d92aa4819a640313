import type { KillPolicy, TaskInfo } from '../../mesos/wire.ts';
import type { AgentDrain } from './agent-checkpoint.ts';

/** Mesos's default grace period between SIGTERM and SIGKILL. */
const GRACE_MS_DEFAULT = 3000;

/**
 * Returns the grace period before SIGKILL. A KILL call's `policy` overrides the task's own kill policy. During a drain,
 * the result is limited to the drain's maximum grace period.
 */
export function killGraceMs(
  { kill_policy: own }: TaskInfo,
  policy: KillPolicy | null = null,
  drain: AgentDrain | null = null,
): number {
  const statedMs = graceMsOf(policy) ?? graceMsOf(own);
  const maxMs = drain?.maxGraceMs ?? null;
  return maxMs === null ? (statedMs ?? GRACE_MS_DEFAULT) : Math.min(maxMs, statedMs ?? maxMs);
}

function graceMsOf(policy: KillPolicy | null | undefined): number | null {
  const nanoseconds = policy?.grace_period?.nanoseconds;
  return nanoseconds === undefined ? null : Math.max(0, Math.round(nanoseconds / 1e6));
}
