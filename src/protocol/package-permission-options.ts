import * as z from 'zod';
import { nearest } from './options/near-name.ts';
import type { OptionFile } from './options/option-file.ts';

/** The DC/OS package groups all its options in sections, such as `service` and `node`. */
const sectionsSchema = z.record(z.string(), z.record(z.string(), z.unknown()));

const SERVICE_KEYS = [
  'name',
  'user',
  'service_account',
  'service_account_secret',
  'role',
  'pre_reserved_role',
];

/** A placeholder for the file that DC/OS creates from `service.service_account_secret` for the scheduler. */
export const ACCOUNT_IN_SECRET_STORE = 'dcos-secret-store';

/**
 * Takes an options file of the DC/OS package and returns the options that affect permissions, renamed to the
 * scheduler's keys. Returns `null` for any other kind of options file.
 */
export function packagePermissionOptions({ name, content }: OptionFile): OptionFile | null {
  const sections = sectionsSchema.safeParse(content);
  if (!sections.success) return null;
  const { service = {}, node = {}, etcd = {} } = sections.data;
  const relevant = {
    // As in the package, the legacy `framework-name` overrides `service.name`, which always has a value.
    'framework-name': etcd['framework-name'] || service['name'],
    user: service['user'],
    principal: service['service_account'],
    'service-account-file': service['service_account_secret'] && ACCOUNT_IN_SECRET_STORE,
    role: service['role'],
    'pre-reserved-role': service['pre_reserved_role'],
    storage: node['storage'],
  };
  const given = Object.entries(relevant).filter(([, value]) => value !== undefined);
  return { name, content: Object.fromEntries([...given, ...misspelledEntries(service)]) };
}

/** Returns misspelled keys, so that they are reported as unknown. Ignoring them would yield the wrong permissions. */
function misspelledEntries(service: Readonly<Record<string, unknown>>): readonly [string, unknown][] {
  return Object.entries(service)
    .filter(([key]) => !SERVICE_KEYS.includes(key) && nearest(key, SERVICE_KEYS) !== null)
    .map(([key, value]) => [`service.${key}`, value]);
}
