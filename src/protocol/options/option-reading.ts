import { hideCredentials } from '../../base/hide-credentials.ts';
import {
  command,
  joinMessages,
  type Message,
  type MessageFields,
  messageFields,
  optionName,
  sentences,
} from '../../base/message.ts';
import { excerpt } from '../../base/printable-text.ts';
import { isZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { looksLikeKey } from './ignored-keys.ts';
import { nearest } from './near-name.ts';
import type { Objection, OptionKind } from './option-kinds.ts';
import { findInTable, findOption, findRetired, namesOf, type Source } from './option-names.ts';
import { defaultOf, isRequired, type OptionAlias, type OptionSpec } from './option-spec.ts';
import type { OptionTable } from './option-table.ts';
import { variableOf } from './options.ts';

/** An invalid option, or a conflict between several options. */
export interface OptionProblem extends MessageFields {
  readonly code: 'unknown' | 'bad-value' | 'conflict' | 'missing' | 'contradiction';
  /** The option as the user wrote it, such as `--disk`, `DISK_LIMIT` or `node.disk in scheduler.json`. */
  readonly where: string;
  readonly hint: Message;
}

/** A combination of values that the scheduler refuses, with the parts of its {@link OptionProblem}. */
export type Rule = readonly [isBroken: boolean, where: string, message: Message, hint: Message];

export function contradiction(where: string, message: Message, hint: Message): OptionProblem {
  return { code: 'contradiction', where, ...messageFields(message), hint };
}

/** A mistake that keeps a service from starting, but no command from reading that service's options. */
export interface Doubt extends OptionProblem {
  /** Set if the mistake is this value of a path option. */
  readonly path?: { readonly option: string; readonly value: string };
}

/** Collects problems and warnings while options are read. */
export interface Findings {
  readonly problems: OptionProblem[];
  /** The variables that look like a misspelt option. */
  readonly misspelt: OptionProblem[];
  readonly doubts: Doubt[];
  readonly warnings: Message[];
  /** The settings that were dropped with only a warning. */
  readonly ignored: string[];
}

export const createFindings = (): Findings => ({
  problems: [],
  misspelt: [],
  doubts: [],
  warnings: [],
  ignored: [],
});

/** What holds for all values that one service reads. */
export interface Reading<Key extends string = string> {
  readonly table: OptionTable<Key>;
  /** Used to expand port variables such as `$PORT0`. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly findings: Findings;
}

/** An option value parsed from a flag, an environment variable or the options file. */
export interface Entry<Key extends string = string> {
  readonly option: Key;
  readonly source: Source;
  /** See {@link OptionProblem.where}. */
  readonly where: string;
  readonly text: string;
  readonly value: unknown;
  readonly weak: boolean;
  readonly isLastResort: boolean;
  /**
   * The parse error, or `null` if the value is valid. An invalid environment variable may belong to another program.
   * Its error is therefore ignored if another setting overrides it.
   */
  readonly problem: OptionProblem | null;
}

/** An option name and its raw, unparsed value. */
export interface Given {
  readonly source: Source;
  readonly name: string;
  /** See {@link OptionProblem.where}. */
  readonly where: string;
  /** `null` for a flag without a value. */
  readonly text: string | null;
}

/** After this many problems, "did you mean" hints are omitted, because the user probably gave the wrong file. */
const NEAREST_MAX = 20;

/** Parses one value. If the value is unusable, adds a problem or warning to `findings` and returns `null`. */
export function parseRawOption<Key extends string>(given: Given, reading: Reading<Key>): Entry<Key> | null {
  const { source, name, where } = given;
  const { table, findings } = reading;
  const found = findInTable(table, source, name);
  if (found === null) {
    noteUnknown(given, reading);
    return null;
  }
  const { option, alias } = found;
  const spec = table.specs[option];
  const { kind } = spec;
  const written = given.text ?? (alias?.reading === 'auto-reseed-2015' ? 'true' : (kind.whenAlone ?? null));
  if (written === null) {
    findings.problems.push(withoutValue(where, kind.accepts));
    return null;
  }
  const isSecret = kind.isSecret?.(written) === true;
  if (source === 'flag' && isSecret && kind.name !== 'text') {
    findings.problems.push(secretInFlag(spec, where));
    return null;
  }
  // Values from a file with Windows line endings may end with \r.
  const line = written.replace(/[\r\n]+$/, '');
  const text = isSecret || !table.expandsPorts ? line : withPorts(line, where, reading);
  if (text === null || isUnfitDefault(alias, where, text, findings)) return null;
  const parsed = kind.parse(rewrite(text, alias, where, findings));
  const isLastResort = alias?.isLastResort === true;
  const entry = { option, source, where, text, weak: alias?.weak === true, isLastResort };
  if (parsed !== null && 'value' in parsed) return { ...entry, value: parsed.value, problem: null };
  const problem = badValue(spec, where, text, parsed);
  if (source === 'environment') return { ...entry, value: null, problem };
  findings.problems.push(problem);
  return null;
}

/** Expands port variables such as `$PORT0`, because Marathon does not. Returns `null` if a variable is unset. */
function withPorts(text: string, where: string, { environment, findings }: Reading): string | null {
  const missing: string[] = [];
  const filled = text.replace(/\$\{?(PORT(?:\d{1,3}|_[A-Z0-9_]+))\}?/g, (_, name: string) => {
    const port = environment[name] ?? '';
    if (port === '') missing.push(name);
    return port;
  });
  if (missing.length === 0) return filled;

  findings.ignored.push(where);
  findings.warnings.push(
    `${where} is "${excerpt(hideCredentials(text))}", which is ignored because the environment does not set ${missing.join(' or ')}`,
  );
  return null;
}

function isUnfitDefault(
  alias: OptionAlias | null,
  where: string,
  text: string,
  { warnings }: Findings,
): boolean {
  if (alias?.unfitDefault === undefined || text.trim() !== alias.unfitDefault) return false;
  warnings.push(
    `${where} is ${alias.unfitDefault}, an outdated default that is too small for a member; ` +
      'the current default is used instead',
  );
  return true;
}

function noteUnknown({ source, name: spelled, where, text }: Given, { table, findings }: Reading): void {
  const { problems, misspelt, warnings, ignored } = findings;
  const name = spelled.replace(/^-/, '');
  const retired = findRetired(source, name, table);
  if (retired?.rejects?.value.test(text?.trim() ?? '') === true) {
    const message = `${where} is "${excerpt(text ?? '')}", which this release does not support: ${retired.why}`;
    problems.push({ code: 'bad-value', where, message, hint: retired.rejects.hint });
    return;
  }
  if (retired !== null) {
    warnings.push(`${where} has no effect: ${retired.why}`);
    return;
  }
  // A shell may have the scheduler's variables while it starts another service.
  const isSchedulers = source === 'environment' && findOption(source, name) !== null;
  const maySuggest = !isSchedulers && problems.length + misspelt.length < NEAREST_MAX;
  const isKey = source === 'environment' && looksLikeKey(name);
  const candidates = namesOf(table, source).filter((known) => !isKey || looksLikeKey(known));
  const near = maySuggest ? nearest(name, candidates) : null;
  // Other tools may also set ETCD_MESOS_*, so an unknown variable is an error only if it looks like a typo.
  if (source === 'environment' && near === null) {
    warnings.push(`${where} is ignored because it is not a known option`);
    if (!isSchedulers) ignored.push(where);
    return;
  }

  const help = sentences`See ${command(`${table.command} --help`)}.`;
  const hint =
    near === null ? help : sentences`Did you mean ${source === 'flag' ? `--${near}` : near}? ${help}`;
  const found = source === 'environment' ? misspelt : problems;
  found.push({ code: 'unknown', where, message: `unknown option ${where}`, hint });
}

/** Converts the value of a legacy option to the format that the current option expects. */
function rewrite(text: string, alias: OptionAlias | null, where: string, { warnings }: Findings): string {
  switch (alias?.reading) {
    case undefined:
      return text;
    case 'seconds':
      // Accept a product such as `60*60*24*7`, because the 2015 etcd-mesos Docker image uses that literal value.
      return /^\d{1,6}(\*\d{1,6}){1,5}$/.test(text)
        ? `${text.split('*').reduce((product, factor) => product * Number(factor), 1)}s`
        : text;
    case 'verbosity':
      return /^\d+$/.test(text) ? (Number(text) >= 2 ? 'debug' : 'info') : text;
    case 'update-strategy-2019':
      if (text.trim().toLowerCase() !== 'parallel') return text;
      warnings.push(
        `${where}=${text} is treated as "serial", because members are always updated one at a time`,
      );
      return 'serial';
    case 'auto-reseed-2015':
      if (text.trim().toLowerCase() !== 'true') return text;
      warnings.push(
        joinMessages([
          `${where}=true is treated as "terminal", because automatic reseeding in the 2015 release could lose `,
          sentences`acknowledged writes. Use the option ${optionName('--auto-reseed')} instead`,
        ]),
      );
      return 'terminal';
  }
}

export function withoutValue(where: string, accepts: string): OptionProblem {
  return {
    code: 'bad-value',
    where,
    message: `${where} has no value; it must be ${accepts}`,
    hint: `Write ${where} <value>.`,
  };
}

/** Secrets are rejected in flags because every user on the machine can read the command line. */
function secretInFlag({ kind, name }: OptionSpec<unknown>, where: string): OptionProblem {
  if (kind.name === 'secret') {
    return {
      code: 'bad-value',
      where,
      message: `${where} cannot be set on the command line, where other users can read it`,
      hint: `Set the environment variable ${variableOf(name)} instead, or "${name}" in the options file.`,
    };
  }
  return {
    code: 'bad-value',
    where,
    message: `${where} contains the secret itself; it must be the path to a file with the secret`,
    hint: 'Write the secret to a file that only the scheduler can read, and use the path of this file.',
  };
}

function badValue(
  spec: OptionSpec<unknown>,
  where: string,
  text: string,
  objection: Objection | null,
): OptionProblem {
  const isSecret = spec.kind.isSecret?.(text) === true;
  if (!isSecret && isZooKeeperUrl(text) && text.includes('@')) {
    return {
      code: 'bad-value',
      where,
      message: `${where} is "${excerpt(hideCredentials(text))}": an address must not contain credentials`,
      hint: sentences`Write user:password to a file that only the scheduler can read, and set ${optionName('--zk-auth-file')} to its path.`,
    };
  }
  const shown = isSecret ? 'invalid' : `"${excerpt(hideCredentials(text))}"`;
  return {
    code: 'bad-value',
    where,
    message: `${where} is ${shown}; ${objection === null ? 'it' : `${objection.problem}. It`} must be ${spec.kind.accepts}`,
    hint:
      objection?.hint ??
      (isSecret ? '' : surplusIn(text.trim(), spec.kind)) +
        (isRequired(spec)
          ? `Correct ${where}.`
          : `Correct ${where}, or remove it to use the default: ${defaultOf(spec)}.`),
  };
}

/** Names what stands around a value that would be valid without it, such as quotation marks, `%` or `UTC`. */
function surplusIn(text: string, kind: OptionKind<unknown>): string {
  const isValid = (part: string | undefined): boolean =>
    part !== undefined && 'value' in (kind.parse(part) ?? {});
  if (isValid(/^(["'])(.*)\1$/.exec(text)?.[2])) return 'The quotation marks have become part of the value. ';
  const [, number, suffix = ''] = /^(.*\d)(\D+)$/.exec(text) ?? [];
  return isValid(number) ? `The "${excerpt(suffix.trim())}" at its end is not understood. ` : '';
}
