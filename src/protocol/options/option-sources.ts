import { CodedError } from '../../base/errors.ts';
import { joinDistinctLines, listParts, readMessage, sentences } from '../../base/message.ts';
import { withDeclined } from './declined.ts';
import { withDefaults } from './option-defaults.ts';
import { isConfig, splitFlags } from './option-flags.ts';
import { mistakesOf } from './option-mistakes.ts';
import { collectValues, findForeignVariable, type OptionInputs, readOptionTable } from './option-reader.ts';
import { createFindings, type Doubt, type Entry, type OptionProblem } from './option-reading.ts';
import { validateAccess, validateOptions } from './option-rules.ts';
import { SCHEDULER_TABLE } from './option-table.ts';
import { warningsOf } from './option-warnings.ts';
import {
  ENVIRONMENT_PREFIX,
  type GivenOptions,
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

export interface ResolvedOptions<Options = SchedulerOptions> {
  readonly options: Options;
  /** Warnings about valid options that have no effect, are dangerous or are probably a mistake. */
  readonly warnings: readonly string[];
  readonly doubts: readonly Doubt[];
}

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
 * @param isForClient whether they only lead a command to the cluster or its backups. A missing `--master` is then an empty
 *   list, and the members' options may contradict each other, so that an unfinished edit keeps nobody from `recover`.
 */
export function resolveOptions(inputs: OptionInputs, { isForClient = false } = {}): ResolvedOptions {
  const { environment, wording } = inputs;
  const { entries, allEntries, findings } = readOptionTable(SCHEDULER_TABLE, inputs);
  const given = collectValues(SCHEDULER_TABLE, entries);
  if (isForClient) given['masterUrls'] ??= [];

  const isConfirmed = allEntries.some(
    ({ where, value }) => where === CONFIRMED_UNINSTALL && value === 'true',
  );
  if (isConfirmed && !entries.has('destroyData')) given['destroyData'] = given['uninstall'];
  throwIfAny([...packageAppProblems(environment), ...findings.problems, ...findings.misspelt]);
  const complete = withDeclined(given as unknown as GivenOptions);
  const options = withDefaults(complete);
  const broken = (isForClient ? validateAccess : validateOptions)(complete, options);
  // With a wording, the message itself names each option as its reader has set it.
  throwIfAny(wording ? broken : broken.map((problem) => withOrigin(problem, [...entries.values()])));

  const mistakes = mistakesOf(options).map((mistake) => sentences`${readMessage(mistake)}. ${mistake.hint}`);
  return {
    options: freezeDeep(options),
    warnings: [...findings.warnings, ...mistakes, ...warningsOf(options)].map(wording?.render ?? String),
    doubts: findings.doubts,
  };
}

/** Returns only the options that the user has set. Throws an {@link OptionsError} for a bad value, but for no conflict. */
export function givenOptions(inputs: OptionInputs): Partial<GivenOptions> {
  const { entries, findings } = readOptionTable(SCHEDULER_TABLE, inputs);
  throwIfAny([...findings.problems, ...findings.misspelt]);

  const own = [...entries.values()].filter(({ weak }) => !weak);
  return Object.fromEntries(own.map(({ option, value }) => [option, value]));
}

/** The value of `--config` from the arguments or the environment; `null` if there is none. */
export function configFileOf(inputs: Pick<OptionInputs, 'argv' | 'environment'>): string | null {
  const flags = splitFlags(inputs.argv, createFindings());
  const fromFlag = flags.findLast((flag) => isConfig(flag.name))?.text;
  return fromFlag ?? inputs.environment[`${ENVIRONMENT_PREFIX}CONFIG`] ?? null;
}

/** If a message names a flag, appends the environment variable or file key that actually set the option. */
function withOrigin(problem: OptionProblem, entries: readonly Entry<OptionKey>[]): OptionProblem {
  const named = listParts(readMessage(problem)).flatMap((part) =>
    typeof part === 'object' && 'option' in part ? [part.option] : [],
  );
  const origins = entries.flatMap((entry) => {
    const flag = `--${optionSpec(entry.option).name}`;
    return named.includes(flag) && entry.where !== flag ? [`${flag} is set by ${entry.where}`] : [];
  });
  return origins.length === 0
    ? problem
    : { ...problem, message: `${problem.message} (${origins.join(', ')})` };
}

/** Whether the scheduler would read an option from this variable. */
export function isOptionVariable(name: string): boolean {
  return name.startsWith(ENVIRONMENT_PREFIX) || findForeignVariable(SCHEDULER_TABLE, name) !== null;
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
