import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import type { Command } from 'commander';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { variableOf } from '../../protocol/options/options.ts';
import { dcosMode } from './dcos-mode.ts';
import { pathOf } from './directory-uses.ts';
import { rowsOf } from './option-rows.ts';
import { printNote } from './output.ts';

/* What happens if the environment names another cluster than a typed `--config` (rule D4). */

/** The commands that change nothing. Any other one refuses, so a new command is safe without a row. */
const READING: readonly string[] = [
  ...['check', 'permissions', 'status', 'diagnostics', 'endpoints', 'space', 'debug offers', 'proxy status'],
  ...[
    'member list',
    'member status',
    'member info',
    'plan list',
    'plan status',
    'update status',
    'alarm list',
  ],
  ...[
    'backup status',
    'backup list',
    'backup show',
    'backup verify',
    'backup log',
    'backup get',
    'backup diff',
  ],
  ...['tls status', 'tls ca', 'recovery list', 'recovery show', 'drill history', 'drill show'],
];

const SERVICES: readonly string[] = ['scheduler', 'proxy', 'backup follow'];

/**
 * systemd gives a service only the variables of its unit, so none is there by accident. But whatever a service starts
 * inherits `INVOCATION_ID`, such as the shell of a terminal or a CI job. Before version 248, systemd names no process.
 */
function isStartedBySystemd(): boolean {
  const { INVOCATION_ID, SYSTEMD_EXEC_PID } = process.env;
  if (INVOCATION_ID === undefined) return false;

  return SYSTEMD_EXEC_PID === undefined ? process.ppid === 1 : SYSTEMD_EXEC_PID === String(process.pid);
}

/** Ends the command with a usage error, or says what it uses instead of the directory. */
export function admitOverrides(running: Command, overrides: readonly string[], directory: string): void {
  if (overrides.length === 0) return;

  const words = pathOf(running);
  const shown = overrides.map(hideCredentials);
  if (READING.includes(words) || (SERVICES.includes(words) && isStartedBySystemd())) {
    for (const used of shown) printNote(`using ${used}, which overrides --config ${directory}`);
    return;
  }

  const advice =
    dcosMode() === null
      ? 'Unset each such variable. If you mean its value, type it as an option, or a token as --token-file FILE.'
      : 'Select the directory’s service with --name, and unset each such variable.';
  running.error(
    [
      `error: --config ${directory} may be another cluster than this, so nothing was changed:`,
      ...shown.map((used) => `  ${used}`),
      advice,
    ].join('\n'),
  );
}

/**
 * Describes the options that a variable has set to something other than the directory. What the directory leaves open,
 * the environment may supply. No such option may have a secret as its value.
 */
export function overridesIn(
  command: Command,
  configured: Readonly<Record<string, unknown>>,
): readonly string[] {
  return Object.entries(configured).flatMap(([name, value]) => {
    const row = rowsOf(command).find((one) => one.attributeName() === name);
    if (value == null || row === undefined || command.getOptionValueSource(name) !== 'env') return [];

    const used = String(command.getOptionValue(name));
    const isSame = [used, path.resolve(used)].includes(String(value));
    return isSame ? [] : [`--${row.spec.name} ${used} from ${variableOf(row.spec.name)}`];
  });
}

/** Two clusters can have one address, such as that of this host. Then only the token says which one is meant. */
export async function tokenOverrides(command: Command, tokenFile: string): Promise<readonly string[]> {
  const source = command.getOptionValueSource('tokenFile');
  const inVariable = process.env['ETCD_MESOS_API_TOKEN']?.trim();
  const isFromEnvironment = source === 'env' || (source === undefined && Boolean(inVariable));
  if (!isFromEnvironment || !existsSync(tokenFile)) return [];

  const own = await peekToken(tokenFile);
  const used = source === 'env' ? await peekToken(command.getOptionValue('tokenFile')) : inVariable;
  if (own !== null && used === own) return [];

  return source === 'env' ? overridesIn(command, { tokenFile }) : ['the token in ETCD_MESOS_API_TOKEN'];
}

/** Resolves with `null` if the file cannot be read, or is a pipe, which only the command itself may read. */
async function peekToken(file: string): Promise<string | null> {
  const { readToken } = await import('../../runtime/http/api-token.ts');
  try {
    return statSync(file).isFile() ? await readToken(file) : null;
  } catch {
    return null;
  }
}
