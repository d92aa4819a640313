import { CodedError } from '../../base/errors.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { joinDistinctLines } from '../../base/message.ts';
import { excerpt } from '../../base/printable-text.ts';
import { withDefaults } from './option-defaults.ts';
import { type OptionFile, readOptionFile } from './option-file.ts';
import { isConfig, readFlags, splitFlags } from './option-flags.ts';
import { mistakesOf } from './option-mistakes.ts';
import { findOption, findRetired } from './option-names.ts';
import { type Entry, type Findings, type OptionProblem, parseRawOption } from './option-reading.ts';
import { validateOptions } from './option-rules.ts';
import { warningsOf } from './option-warnings.ts';
import {
  ENVIRONMENT_PREFIX,
  type GivenOptions,
  OPTION_KEYS,
  type OptionKey,
  optionSpec,
  type SchedulerOptions,
} from './options.ts';
import { packageAppProblems } from './package-app.ts';

/** Reports all invalid options at once. The message has one line per problem. */
export class OptionsError extends CodedError<OptionProblem['code']> {
  readonly problems: readonly OptionProblem[];
  constructor(problems: readonly [OptionProblem, ...OptionProblem[]]) {
    super(problems[0].code, problems.map((problem) => problem.message).join('\n'), {
      hint: joinDistinctLines(problems.map((problem) => problem.hint)),
    });
    this.problems = problems;
  }
}

export interface OptionInputs {
  /** The arguments after the name of the command. */
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** `null` if no options file was specified. */
  readonly file: OptionFile | null;
}

export interface ResolvedOptions {
  readonly options: SchedulerOptions;
  /** Warnings about valid options that have no effect, are dangerous or are probably a mistake. */
  readonly warnings: readonly string[];
}

/** Environment variables that start with `ETCD_MESOS_` but are not scheduler options. */
const OTHER_VARIABLES = [
  'ETCD_MESOS_LAUNCH',
  'ETCD_MESOS_TASK',
  'ETCD_MESOS_SCHEDULER',
  'ETCD_MESOS_TOKEN_FILE',
];
/**
 * The environment variable that DC/OS sets after the user confirms `dcos package uninstall`. DC/OS then waits for the
 * deploy plan to complete. Because the user has already confirmed, this variable turns on --destroy-data by default.
 */
const CONFIRMED_UNINSTALL = 'SDK_UNINSTALL';
/** The maximum number of problems to list in the error message. Further problems are only counted. */
const PROBLEMS_SHOWN_MAX = 20;

/**
 * Resolves the scheduler's options. The order of precedence is flags, environment, options file, defaults. The result
 * is deeply frozen. Throws an {@link OptionsError} if any option is invalid.
 */
export function resolveOptions(inputs: OptionInputs): ResolvedOptions {
  const { environment } = inputs;
  const findings: Findings = { problems: [], warnings: [] };
  const layers = readLayers(inputs, findings);
  const given: Record<string, unknown> = {};
  const entries = new Map(OPTION_KEYS.map((optionKey) => [optionKey, pick(optionKey, layers, findings)]));
  for (const [optionKey, entry] of entries) {
    given[optionKey] = entry === null ? optionSpec(optionKey).initial : entry.value;
  }
  const isConfirmed = layers
    .flat()
    .some(({ where, value }) => where === CONFIRMED_UNINSTALL && value === 'true');
  if (isConfirmed && entries.get('destroyData') === null) given['destroyData'] = given['uninstall'];
  throwIfAny([...packageAppProblems(environment), ...findings.problems]);
  const complete = given as unknown as GivenOptions;
  const options = withDefaults(complete);
  throwIfAny(validateOptions(complete, options).map((problem) => withOrigin(problem, [...entries.values()])));
  const mistakes = mistakesOf(options).map(({ message, hint }) => `${message}. ${hint}`);
  return {
    options: freezeDeep(options),
    warnings: [...findings.warnings, ...mistakes, ...warningsOf(options)],
  };
}

/** Returns only the options that the user has set. Throws an {@link OptionsError} for a bad value, but for no conflict. */
export function givenOptions(inputs: OptionInputs): Partial<GivenOptions> {
  const findings: Findings = { problems: [], warnings: [] };
  const layers = readLayers(inputs, findings);
  const entries = OPTION_KEYS.flatMap((optionKey) => pick(optionKey, layers, findings) ?? []);
  throwIfAny(findings.problems);
  return Object.fromEntries(entries.filter(({ weak }) => !weak).map(({ option, value }) => [option, value]));
}

function readLayers(
  { argv, environment, file }: OptionInputs,
  findings: Findings,
): readonly (readonly Entry[])[] {
  return [
    readFlags(argv, environment, findings),
    readEnvironment(environment, findings),
    file === null ? [] : readOptionFile(file, environment, findings),
  ];
}

/** The value of `--config` from the arguments or the environment; `null` if there is none. */
export function configFileOf(inputs: Pick<OptionInputs, 'argv' | 'environment'>): string | null {
  const flags = splitFlags(inputs.argv, { problems: [], warnings: [] });
  const fromFlag = flags.findLast((flag) => isConfig(flag.name))?.text;
  return fromFlag ?? inputs.environment[`${ENVIRONMENT_PREFIX}CONFIG`] ?? null;
}

/** If a message names a flag, appends the environment variable or file key that actually set the option. */
function withOrigin(problem: OptionProblem, entries: readonly (Entry | null)[]): OptionProblem {
  const origins = entries.flatMap((entry) => {
    if (entry === null) return [];
    const flag = `--${optionSpec(entry.option).name}`;
    const isNamed = new RegExp(`${flag}(?![a-z-])`).test(problem.message);
    return isNamed && entry.where !== flag ? [`${flag} is set by ${entry.where}`] : [];
  });
  return origins.length === 0
    ? problem
    : { ...problem, message: `${problem.message} (${origins.join(', ')})` };
}

/** Returns the option's highest-precedence value, or `null` if no source sets the option. */
function pick(optionKey: OptionKey, layers: readonly (readonly Entry[])[], findings: Findings): Entry | null {
  const kind = optionSpec(optionKey).kind;
  for (const layer of layers) {
    const all = layer.filter((entry) => entry.option === optionKey);
    const strong = all.filter((entry) => !entry.weak);
    const [first, ...others] = strong.length > 0 ? strong : all.slice(0, 1);
    if (first === undefined) continue;
    const wrong = [first, ...others].find(({ problem }) => problem !== null)?.problem;
    if (wrong != null) {
      findings.problems.push(wrong);
      return null;
    }
    const other = others.find((entry) => kind.format(entry.value) !== kind.format(first.value));
    if (other !== undefined) {
      findings.problems.push({
        code: 'conflict',
        where: first.where,
        message: `--${optionSpec(optionKey).name} is set twice: ${describeEntry(first)} but ${describeEntry(other)}`,
        hint: `Set --${optionSpec(optionKey).name} only once.`,
      });
    }
    return first;
  }
  return null;
}

/** Describes an option's source and value for an error message, without revealing secrets. */
function describeEntry({ option, where, text }: Entry): string {
  const isSecret = optionSpec(option).kind.isSecret?.(text) === true;
  return isSecret ? `${where} is a secret` : `${where} is "${excerpt(hideCredentials(text))}"`;
}

function readEnvironment(environment: OptionInputs['environment'], findings: Findings): readonly Entry[] {
  const entries: Entry[] = [];
  for (const name of Object.keys(environment).sort()) {
    const text = environment[name];
    // Treat an empty variable as unset, because deployment templates render missing values as empty strings.
    if (text === undefined || text === '') continue;
    if (name === `${ENVIRONMENT_PREFIX}CONFIG` || OTHER_VARIABLES.includes(name)) continue;
    if (!name.startsWith(ENVIRONMENT_PREFIX)) {
      const known = oldName(name);
      if (known === null || (known.beside !== undefined && (environment[known.beside] ?? '') === ''))
        continue;
    }
    const entry = parseRawOption({ source: 'environment', name, where: name, text, environment }, findings);
    if (entry !== null) entries.push(entry);
  }
  return entries;
}

/** Whether the scheduler would read an option from this variable. */
export function isOptionVariable(name: string): boolean {
  return name.startsWith(ENVIRONMENT_PREFIX) || oldName(name) !== null;
}

/** Looks up a legacy environment variable, which is either an alias or a retired option. */
function oldName(name: string): { readonly beside?: string } | null {
  return findOption('environment', name)?.alias ?? findRetired('environment', name);
}

export function throwIfAny(problems: readonly OptionProblem[]): void {
  const [first, ...others] = problems;
  if (first === undefined) return;
  const listed = others.slice(0, PROBLEMS_SHOWN_MAX - 1);
  const left = others.length - listed.length;
  if (left > 0) {
    const message = `${left} more problems are not shown`;
    listed.push({ code: 'unknown', where: first.where, message, hint: 'Correct the listed problems first.' });
  }
  throw new OptionsError([first, ...listed]);
}

function freezeDeep<T extends object>(value: T): T {
  for (const inner of Object.values(value)) {
    if (typeof inner === 'object' && inner !== null) freezeDeep(inner);
  }
  return Object.freeze(value);
}
