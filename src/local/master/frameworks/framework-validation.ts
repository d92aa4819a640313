import type { FrameworkInfo } from '../../../mesos/wire.ts';

/** These capabilities are required because the local Mesos does not support legacy resource formats or task states. */
const CAPABILITIES_NEEDED = ['MULTI_ROLE', 'RESERVATION_REFINEMENT', 'PARTITION_AWARE', 'TASK_KILLING_STATE'];

export const PRINCIPAL_CHANGED = "Changing framework's principal is not allowed.";

/** Returns an error message if the framework's info is invalid, otherwise `null`. */
export function frameworkProblem(info: FrameworkInfo, suppressedRoles: readonly string[]): string | null {
  const role = info.roles.map(roleProblem).find((problem) => problem !== null);
  if (role !== undefined) return `'FrameworkInfo.roles' contains invalid role: ${role}`;
  if (new Set(info.roles).size !== info.roles.length) return "'FrameworkInfo.roles' contains duplicate items";
  const timeout = info.failover_timeout ?? 0;
  if (!Number.isFinite(timeout) || timeout < 0) {
    return `The framework failover_timeout (${timeout}) is invalid: expected a number of seconds of 0 or more`;
  }
  const other = suppressedRoles.find((suppressed) => !info.roles.includes(suppressed));
  if (other !== undefined) return `Suppressed role '${other}' is not contained in the set of roles`;
  const capabilities = (info.capabilities ?? []).map(({ type }) => type);
  const missing = CAPABILITIES_NEEDED.find((type) => !capabilities.includes(type));
  return missing === undefined ? null : `The local Mesos requires the framework capability ${missing}`;
}

/** Returns an error message if the role name is invalid, otherwise `null`. Nested roles such as `a/b` are valid. */
function roleProblem(role: string): string | null {
  if (role === '*') return null;
  if (role === '') return 'Empty role name is invalid';
  if (role.startsWith('/')) return `Role '${role}' cannot start with a slash`;
  const isValid = role.split('/').every((part) => /^(?!-|\.{1,2}$|\*$)[^\s\\]+$/.test(part));
  return isValid ? null : `Role '${role}' has an invalid component`;
}

/** Returns an error message if the update would change an immutable field, otherwise `null`. */
export function updateProblem(info: FrameworkInfo, next: FrameworkInfo): string | null {
  if (info.principal !== next.principal) return PRINCIPAL_CHANGED;
  for (const field of ['user', 'checkpoint'] as const) {
    if (info[field] !== next[field]) return `Updating 'FrameworkInfo.${field}' is unsupported`;
  }
  return null;
}
