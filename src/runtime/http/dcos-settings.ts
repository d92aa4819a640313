import { execFile } from 'node:child_process';
import { CodedError } from '../../base/errors.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { baseOf, parseHttpAddress } from '../../base/http-address.ts';
import { OPTIONS } from '../../protocol/options/options.ts';
import { secretProblem } from '../../text/secret-text.ts';
import type { DcosCluster } from './admin-router.ts';
import { readCaFile } from './ca-file.ts';

/*
 * The current DC/OS CLI passes its settings to a subcommand in environment variables. The CLI of DC/OS 1.11 passes
 * nothing, and has to be asked with `dcos config show`.
 */

type Environment = Readonly<Record<string, string | undefined>>;

/** `dcos etcd` cannot use the settings of the DC/OS CLI. */
class DcosSettingError extends CodedError<'no-cluster' | 'bad-setting' | 'setting-unreadable'> {}

const CONFIG_SHOW_TIMEOUT_MS = 30_000;
const HTTP_PORT = 80;

/** Returns the cluster that the DC/OS CLI is attached to. */
export async function configuredCluster(environment: Environment): Promise<DcosCluster> {
  const [address, login, tls] = await Promise.all([
    setting(environment, 'DCOS_URL', 'core.dcos_url'),
    setting(environment, 'DCOS_ACS_TOKEN', 'core.dcos_acs_token'),
    configuredTls(environment),
  ]);
  if (address === null) {
    throw new DcosSettingError('no-cluster', 'no DC/OS cluster is attached', {
      hint: 'Run dcos cluster setup <url>, and check that dcos is in PATH.',
    });
  }
  // Require the scheme, because guessing http:// would send the user's token unencrypted.
  const url = address.includes('://') ? parseHttpAddress(address, HTTP_PORT) : null;
  if (url === null) {
    throw new DcosSettingError(
      'bad-setting',
      `the cluster’s address "${hideCredentials(address)}" is not a valid URL`,
      {
        hint: 'Set core.dcos_url or DCOS_URL to a URL such as https://dcos.example.com.',
      },
    );
  }
  const problem = login === null ? null : secretProblem(login, 'header');
  if (problem !== null) {
    throw new DcosSettingError('bad-setting', `the DC/OS login token ${problem}`, {
      hint: 'Run dcos auth login.',
    });
  }
  return { url: baseOf(url), login, tls };
}

/** Returns the setting `etcd.service_name`, or `null` if it is not set. */
export async function configuredService(environment: Environment): Promise<string | null> {
  const name = await setting(environment, 'DCOS_ETCD_SERVICE_NAME', 'etcd.service_name');
  if (name === null) return null;
  const { kind } = OPTIONS.frameworkName;
  const parsed = kind.parse(name);
  if (parsed !== null && 'value' in parsed) return parsed.value;
  throw new DcosSettingError('bad-setting', `"${name}" (etcd.service_name) is not a valid service name`, {
    hint: `Change it with dcos config set. It must be ${kind.accepts}.`,
  });
}

/** Returns the setting `etcd.config`, or `null` if it is not set. */
export async function configuredDirectory(environment: Environment): Promise<string | null> {
  return await setting(environment, 'DCOS_ETCD_CONFIG', 'etcd.config');
}

async function configuredTls(environment: Environment): Promise<DcosCluster['tls']> {
  if (environment['DCOS_TLS_INSECURE'] === '1') return { isInsecure: true };
  // The setting is true, false, or the path of a CA file.
  const verify = (await setting(environment, 'DCOS_TLS_CA_PATH', 'core.ssl_verify')) ?? 'true';
  if (/^(true|false)$/i.test(verify)) return { isInsecure: verify.toLowerCase() === 'false' };
  return { ca: await readCaFile('core.ssl_verify', verify) };
}

async function setting(environment: Environment, variable: string, key: string): Promise<string | null> {
  const program = environment['DCOS_CLI_EXECUTABLE_PATH'];
  const hasAllSettings = program !== undefined && environment['DCOS_URL'] !== undefined;
  const passed = environment[variable] ?? '';
  const value =
    passed !== '' || hasAllSettings ? passed : await configShow(program ?? 'dcos', key, environment);
  return value === '' ? null : value;
}

/** Returns an empty string if the key is not set, or if there is no DC/OS CLI. */
async function configShow(program: string, key: string, env: Environment): Promise<string> {
  const options = { env, timeout: CONFIG_SHOW_TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  return await new Promise((resolve, reject) => {
    execFile(program, ['config', 'show', key], options, (cause, stdout) => {
      if (cause === null) return resolve(stdout.trim());
      if (cause.code === 1 || cause.code === 'ENOENT') return resolve('');
      reject(
        new DcosSettingError('setting-unreadable', `dcos config show ${key} failed or timed out`, {
          cause,
          hint: 'Run that command yourself to see why.',
        }),
      );
    });
  });
}
