import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import { excerpt } from '../../base/printable-text.ts';
import { DELIVERY_ADVICE, SERVICE_NAME_FILE } from '../../protocol/delivered-keys.ts';
import { optionSpec, type SchedulerOptions } from '../../protocol/options/options.ts';
import { readInstallation } from '../../protocol/options/package-app.ts';
import { readTextFile } from '../machine/text-file.ts';
import { unlessAbsent } from '../machine/unless-absent.ts';
import { StartError } from '../start-error.ts';

/** The keys that every configuration directory has. */
const KEYS = ['orderKeyFile', 'zkAuthFile', 'apiRolesFile', 'archiveKeyFile'] as const;

/** Rejects if a task lacks its directory's keys, or has another service's. Call it before anything is changed. */
export async function assertKeysDelivered(
  options: Pick<SchedulerOptions, (typeof KEYS)[number] | 'frameworkName'>,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  const { hasDirectory, packaged, isMarathonApp } = readInstallation(environment);
  if (!hasDirectory || !(packaged || isMarathonApp) || options.orderKeyFile === null) return;

  for (const key of KEYS) {
    const file = options[key];
    if (file === null) continue;

    await readTextFile(file).catch((cause: unknown) => {
      const message = `${file} (--${optionSpec(key).name}) cannot be read: ${describeError(cause)}`;
      throw new StartError('secret-unreadable', message, { cause, hint: DELIVERY_ADVICE });
    });
  }

  // The secret store has no such file, because it shows a secret only to the app of its path.
  const folder = path.dirname(options.orderKeyFile);
  const owner = (await unlessAbsent(readTextFile(path.join(folder, SERVICE_NAME_FILE))))?.trim();
  const own = path.posix.join('/', options.frameworkName);
  if (owner === undefined || owner === own) return;

  throw new StartError(
    'other-cluster',
    `the keys in ${folder} belong to the service ${excerpt(owner)}, not to ${own}`,
    {
      hint: `Nothing was changed. Each service needs a configuration directory of its own, from etcd-mesos init. ${DELIVERY_ADVICE}`,
    },
  );
}
