import { readFile, readlink } from 'node:fs/promises';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import { anchoredAt, isBucket, valuesOf } from '../../protocol/options/directory-options.ts';
import { configFileOf, givenOptions } from '../../protocol/options/option-sources.ts';
import type { GivenOptions, OptionKey } from '../../protocol/options/options.ts';
import { readConfigFile } from '../../runtime/scheduler/config-file.ts';
import type { Settings } from '../start/platform.ts';
import { type BareService, cannotAdopt } from './bare-service.ts';
import { readState } from './bare-state.ts';

/* A scheduler on this host has its options in its command line, its environment and its file. */

const FIND_PROCESS =
  "Give --adopt the scheduler’s process ID, which this shows: pgrep -af 'etcd-mesos.* scheduler'";

export async function readBareProcess(pid: string): Promise<BareService> {
  const name = `the process ${pid}`;
  if (!/^\d+$/.test(pid)) throw cannotAdopt('the scheduler', 'no process is named', FIND_PROCESS);

  const { words, environment, cwd, uid } = await readProcess(pid).catch((error: unknown) => {
    throw cannotAdopt(name, describeError(error), `Run init as root on its host. ${FIND_PROCESS}`);
  });
  const at = words.indexOf('scheduler');
  if (at < 1 || !words[at - 1]?.includes('etcd-mesos'))
    throw cannotAdopt(name, 'it is no etcd-mesos scheduler', FIND_PROCESS);

  const inputs = { argv: words.slice(at + 1), environment };
  const config = configFileOf(inputs);
  const argv = config === null ? [] : [`--config=${path.resolve(cwd, config)}`];
  const file = await readConfigFile({ argv, environment: {} });
  const given = withAbsolutePaths(cwd, givenOptions({ ...inputs, file }));

  return {
    name,
    given,
    unreadable: credentialsInEnvironment(given, environment),
    definition: {},
    uid,
    readState: (options) => readState(options, {}),
  };
}

async function readProcess(pid: string) {
  const read = (name: string): Promise<string> => readFile(`/proc/${pid}/${name}`, 'utf8');
  const variables = (await read('environ')).matchAll(/([^\0=]+)=([^\0]*)/g);
  return {
    words: (await read('cmdline')).split('\0').slice(0, -1),
    environment: Object.fromEntries([...variables].map(([, name = '', value = '']) => [name, value])),
    cwd: await readlink(`/proc/${pid}/cwd`),
    uid: Number(/^Uid:\s+\d+\s+(\d+)/m.exec(await read('status'))?.[1]),
  };
}

function withAbsolutePaths(cwd: string, given: Partial<GivenOptions>): Partial<GivenOptions> {
  const file = { name: 'its options', content: anchoredAt(cwd, valuesOf(given)) };
  return givenOptions({ argv: [], environment: {}, file });
}

/** A service of systemd gets none of these variables. */
function credentialsInEnvironment(given: Partial<GivenOptions>, environment: Settings): readonly OptionKey[] {
  if (!['AWS_ACCESS_KEY_ID', 'AWS_PROFILE', 'AWS_SHARED_CREDENTIALS_FILE'].some((name) => environment[name]))
    return [];

  return (['archive', 'archiveCopy'] as const)
    .filter((key) => isBucket(given[key]))
    .map((key) => `${key}S3CredentialsFile` as const)
    .filter((key) => given[key] == null);
}
