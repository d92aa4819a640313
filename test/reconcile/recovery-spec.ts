import type { RecoverySpec } from '../../src/reconcile/observation.ts';

/** The default values of the recovery options. */
export const RECOVERY_SPEC: RecoverySpec = {
  isAutomatic: true,
  maxLossMs: 10_000,
  intervalMs: 6 * 3_600_000,
  reseedTimeoutMs: 240_000,
  prepareTimeoutMs: 30_000,
  hasFenceCommand: false,
  hasPowerCheck: false,
};
