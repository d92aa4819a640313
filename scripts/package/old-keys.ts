import { SCHEDULER_MEM_MB } from './app-properties.ts';
import type { Properties, Property, Scalar } from './json-schema.ts';

/*
 * The keys of revisions 0 and 1 that this revision renames or retires. None of them has a default, so the template can
 * tell whether the user has set one.
 */

export interface RenamedKey {
  readonly old: string;
  readonly current: string;
  /** The valid values, if they differ from those of the current key. */
  readonly values?: Omit<Property, 'description'>;
  /**
   * Set if the old value can be `false` or 0, which a template cannot tell from a missing value. The value is then
   * passed in this legacy variable, and the current key has no default that could conflict with it.
   */
  readonly variable?: string;
}

export const RENAMED_KEYS: readonly RenamedKey[] = [
  { old: 'etcd.framework-name', current: 'service.name' },
  { old: 'etcd.cluster-size', current: 'node.count' },
  { old: 'etcd.cpu-limit', current: 'node.cpus' },
  { old: 'etcd.mem-limit', current: 'node.mem' },
  { old: 'etcd.disk-limit', current: 'node.disk' },
  { old: 'etcd.cpus', current: 'scheduler.cpus' },
  { old: 'etcd.zk', current: 'scheduler.zk' },
  {
    old: 'etcd.reseed-timeout',
    current: 'recovery.reseed_timeout_seconds',
    // The scheduler requires ten election timeouts, which these revisions could not change.
    values: { type: 'integer', minimum: 10, maximum: 604_800 },
  },
  {
    old: 'etcd.auto-reseed',
    current: 'recovery.auto_reseed',
    values: { type: 'boolean' },
    variable: 'AUTO_RESEED',
  },
  {
    old: 'etcd.logging-verbosity',
    current: 'service.log_level',
    values: { type: 'integer', minimum: 0 },
    variable: 'VERBOSITY',
  },
];

export function renamedTo(key: string): RenamedKey | undefined {
  return RENAMED_KEYS.find(({ current }) => current === key);
}

export const RETIRED_PROPERTIES: Properties = {
  'etcd.mem': {
    description: `Obsolete. Values up to ${SCHEDULER_MEM_MB} are accepted and have no effect. Use scheduler.mem instead.`,
    type: 'number',
  },
  ...onlyOldDefault(
    'etcd.admin-port',
    'string',
    '$PORT0',
    'Marathon chooses the port. Use scheduler.webui_url to publish another address.',
  ),
  ...onlyOldDefault(
    'etcd.dns-suffix',
    'string',
    '.marathon.mesos',
    'Use scheduler.webui_url to publish another address.',
  ),
};

/** Cosmos quotes the `enum` in its error but never the description, so the reason is listed as a second value. */
function onlyOldDefault(key: string, type: Property['type'], value: Scalar, reason: string): Properties {
  const description = `Obsolete. Only the old default, ${value}, is accepted, and it has no effect. ${reason}`;
  return { [key]: { description, type, enum: [value, reason] } };
}
