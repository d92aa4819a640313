import type { OptionKey } from '../protocol/options/options.ts';

/* `npm run docs` generates this file from scripts/package/package-keys.ts, which is not shipped. */

/** The DC/OS package's key for each option that a step names, or `null` if it has none. */
export const PACKAGE_KEYS: Readonly<Partial<Record<OptionKey, string | null>>> = {
  archive: 'archive.s3_url',
  etcdPasswordFile: 'etcd.root_password_secret',
  hostname: null,
  listen: null,
  masterUrls: 'mesos.master',
  memMb: 'node.mem',
  moveFrom: 'recovery.move_from',
  placement: 'node.placement_constraint',
  reseedTimeoutMs: 'recovery.reseed_timeout_seconds',
  stateDir: null,
  unreachableTimeoutMs: 'recovery.unreachable_timeout_seconds',
  zkAuthFile: 'scheduler.zk_auth_secret',
};
