import { hideCredentials } from '../../base/hide-credentials.ts';
import type { Change, Settings } from './platform.ts';

/** Names each value of a JSON document by its path, such as `node.mem`. */
export function settingsOf(content: unknown): Settings {
  const settings: [name: string, value: string][] = [];
  const add = (part: unknown, name: string): void => {
    if (part == null) return;
    if (typeof part !== 'object') settings.push([name, String(part)]);
    else for (const [key, value] of Object.entries(part)) add(value, name === '' ? key : `${name}.${key}`);
  };
  add(content, '');
  return Object.fromEntries(settings);
}

export function changesBetween(before: Settings, after: Settings): readonly Change[] {
  return Object.keys({ ...after, ...before })
    .filter((name) => before[name] !== after[name])
    .map((name) => ({ name, before: before[name], after: after[name] }));
}

/** An app's command and its other variables are the user's, and may hold anything. */
const SECRET_NAME =
  /^(cmd|args\.|env\.(?!ETCD_MESOS_|ORDER_KEY_FINGERPRINT$)|labels\..*(password|secret|token))|api.token$|access_key|\.(credential|parameters)\./i;

export function shownValue(name: string, value: string | undefined): string {
  if (value === undefined || value === '') return '(not set)';
  // A service account may be given as JSON in place of its file.
  return SECRET_NAME.test(name) || value.trimStart().startsWith('{') ? '(hidden)' : hideCredentials(value);
}

export const describeChange = ({ name, before, after }: Change): string =>
  `${name}: ${shownValue(name, before)} → ${shownValue(name, after)}`;
