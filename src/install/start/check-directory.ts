import path from 'node:path';
import { sentences } from '../../base/message.ts';
import { parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { ADMIN_TOKEN_FILE, OPTIONS_FILE, PROXY_FILE } from '../../protocol/options/directory-options.ts';
import { FILE_KEYS } from '../../protocol/options/option-groups.ts';
import { OPTIONS, type OptionKey } from '../../protocol/options/options.ts';
import { assertApart } from '../../runtime/archive/scheduler-archive.ts';
import { readSecret } from '../../runtime/machine/secret-file.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { admitDoubts } from '../../runtime/option-doubts.ts';
import { checkGivenCa } from '../check/check-authority.ts';
import { checkFiles } from '../check/check-files.ts';
import { proxyFolderOf, readSettings } from '../setup/command-defaults.ts';
import type { PlatformName } from '../setup/platform-name.ts';
import { assertComplete, assertHoldsNoData, gapsOf, ownFileKeysOf, type Setup } from '../setup/setup.ts';
import { wouldNotWork } from './plan.ts';
import type { Settings } from './platform.ts';
import { say } from './programs.ts';
import { when } from './steps.ts';
import type { Waiter } from './waiting.ts';

/** Rejects if no scheduler could start with the directory, whatever is installed. */
export async function checkDirectory(
  setup: Setup,
  newFiles: Settings,
  name: PlatformName,
  waiter: Waiter,
): Promise<void> {
  admitDoubts(setup.doubts ?? []);
  assertHoldsNoData(setup.directory, setup.given);
  assertComplete(setup, Object.keys(newFiles));
  assertApart(setup.options);
  for (const gap of gapsOf(setup)) say(gap);
  await readSecret('the operator’s token', path.join(setup.directory, ADMIN_TOKEN_FILE), 'header');
  const lines = await waiter.wait(
    'for the files that the options name',
    checkFiles(setup.options, visibleKeysOf(setup, name), waiter.clock),
  );
  const { failed = [], warning = [] } = Object.groupBy(lines, ({ result }) => result);
  for (const { observed } of warning) say(`warning: ${observed}`);
  const refusal = wouldNotWork(
    'the scheduler',
    failed.map(({ observed, advice }) => sentences`${observed}. ${advice ?? ''}`),
  );
  if (refusal !== null) throw refusal;
  // A proxy's unreadable files are named where it is started, and must not keep the scheduler down.
  for (const note of await proxyMismatchesIn(setup).catch(() => [])) say(`warning: ${note}`);
}

/** These are no refusals, because a token may have to be revoked before its successor exists. */
async function proxyMismatchesIn({ directory, options, files }: Setup): Promise<readonly string[]> {
  const folder = proxyFolderOf(directory);
  const values = await readSettings(path.join(folder, PROXY_FILE));
  const { 'framework-name': nameText = 'etcd', 'proxy-token-file': tokenFile } = values;
  const parsed = OPTIONS.frameworkName.kind.parse(nameText);
  const frameworkName = parsed !== null && 'value' in parsed ? parsed.value : nameText;
  const ofName = when(
    frameworkName !== options.frameworkName,
    `${OPTIONS_FILE} names the cluster ${options.frameworkName}, but ${PROXY_FILE} names ${frameworkName}. A new name means another cluster.`,
  );
  const rolesFile = files['apiRolesFile'];
  if (tokenFile === undefined || rolesFile === undefined) return ofName;
  const token = (await readTextFile(path.resolve(folder, tokenFile))).trim();
  const { tokens } = parseRolesFile(await readTextFile(path.join(directory, rolesFile)));
  const isListed = tokens.some(({ secret }) => secret === token);
  return [
    ...ofName,
    ...when(!isListed, `${rolesFile} lacks the token in ${tokenFile}, so proxies get no certificates.`),
  ];
}

/** Rejects if etcd could not use the operator's CA. */
export async function checkNewCa(setup: Setup, name: PlatformName, waiter: Waiter): Promise<void> {
  if (!visibleKeysOf(setup, name).includes('tlsCaCertificateFile')) return;
  const lines = await waiter.wait(
    'for a trial of your CA',
    checkGivenCa(setup.options, Promise.resolve(null), waiter.clock),
  );
  for (const { result, observed } of lines) if (result !== 'passed') say(`warning: ${observed}`);
}

/** A task has other files outside the directory than this machine. A certificate is opened together with its key. */
function visibleKeysOf(setup: Setup, name: PlatformName): readonly OptionKey[] {
  if (name === 'systemd') return FILE_KEYS;
  const isOutside = (key: OptionKey): boolean => setup.options[key] !== null && !(key in setup.files);
  return ownFileKeysOf(setup)
    .filter((key) => key !== 'tlsCaCertificateFile' || !isOutside('tlsCaKeyFile'))
    .filter((key) => key !== 'apiCertificateFile' || !isOutside('apiKeyFile'));
}
