import { createReadStream } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { option } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { type OptionKey, optionSpec, type SchedulerOptions } from '../../protocol/options/options.ts';
import { readArchiveKey } from '../../runtime/archive/archive-place.ts';
import { readCredentialsFile } from '../../runtime/archive/s3-credentials-file.ts';
import { findEtcdProgram } from '../../runtime/artifact/etcd-program.ts';
import { readCaFile } from '../../runtime/http/ca-file.ts';
import { describeMissing, findExecutable } from '../../runtime/machine/executables.ts';
import { readPassword, readSecret, readSecretText } from '../../runtime/machine/secret-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import { openApiCertificates } from '../../runtime/scheduler/api-certificates.ts';
import { openMasterAccess } from '../../runtime/scheduler/master-access.ts';
import { openOrderKey } from '../../runtime/state/order-key-file.ts';
import { readZooKeeperCredentials } from '../../runtime/state/zookeeper-credentials.ts';
import { readGivenAuthority } from '../../runtime/tls/given-authority.ts';
import { failureOf, type Judged, judged } from './check-line.ts';

type Opener = (flag: string, file: string, options: SchedulerOptions, clock: Clock) => Promise<unknown>;

const openText: Opener = (flag, file) => readSecretText(flag, file);

const openProgram: Opener = async (flag, program) => {
  const file = await findExecutable(program);
  if (file === null) throw new Error(`${flag} cannot be run: ${describeMissing(program)}`);
  // A binary may be executable without being readable.
  const head = await text(createReadStream(file, { end: 255, encoding: 'latin1' })).catch(() => '');
  if (/^#![^\n]*\r/.test(head)) throw new Error(`${flag} cannot be run: ${program} has Windows line ends`);
};

/** The scheduler's own readers. Any other file only has to be a readable text. */
const OPENERS: Readonly<Partial<Record<OptionKey, Opener>>> = {
  secretFile: (flag, file) => readSecret(flag, file),
  serviceAccount: (_flag, _file, options) => openMasterAccess({ ...options, masterCaFile: null }, undefined),
  masterCaFile: readCaFile,
  zkAuthFile: (_, file) => readZooKeeperCredentials(file),
  // A new cluster's scheduler creates this file.
  orderKeyFile: (_, file) => unlessAbsent(access(file).then(() => openOrderKey(file, { mayCreate: false }))),
  apiTokenFile: (flag, file) => readSecret(flag, file, 'header'),
  apiCertificateFile: (_flag, _file, options, clock) => openApiCertificates(options, () => null, clock),
  tlsCaCertificateFile: (_flag, _file, options) => readGivenAuthority(options),
  etcdPasswordFile: (_, file) => readPassword(file),
  artifactFile: (_, file) => access(file, constants.R_OK),
  etcdBinary: (flag, file) => findEtcdProgram(file, flag),
  etcdctlBinary: openProgram,
  powerCheckCommand: openProgram,
  fenceCommand: openProgram,
  archiveKeyFile: readArchiveKey,
  archiveCopyKeyFile: readArchiveKey,
  initialSnapshotKeyFile: readArchiveKey,
  archiveS3CaFile: readCaFile,
  archiveCopyS3CaFile: readCaFile,
  archiveS3CredentialsFile: (_, file) => readCredentialsFile(file),
  archiveCopyS3CredentialsFile: (_, file) => readCredentialsFile(file),
};

/** Opens the files of these options as a scheduler would, and returns only what is wrong. */
export async function checkFiles(
  options: SchedulerOptions,
  keys: readonly OptionKey[],
  clock: Clock,
): Promise<readonly Judged[]> {
  const lines: Judged[] = [];
  for (const key of keys) {
    const file = options[key];
    if (typeof file !== 'string') continue;
    const flag = `--${optionSpec(key).name}`;
    try {
      if (key === 'apiRolesFile') lines.push(...(await ignoredRolesIn(flag, file)));
      else await (OPENERS[key] ?? openText)(flag, file, options, clock);
    } catch (error) {
      lines.push(failureOf(error, option(flag)));
    }
  }
  return lines;
}

async function ignoredRolesIn(flag: string, file: string): Promise<readonly Judged[]> {
  const { problems } = parseRolesFile(await readSecretText(flag, file));
  return problems.map((problem) => judged('warning', `${file}: ${problem}`));
}
