import path from 'node:path';
import { excerpt } from '../../base/printable-text.ts';
import { capabilitiesAt, isPath } from '../stores/store-kinds.ts';
import { placeRules } from './archive-rules.ts';
import { isValues, type Values } from './directory-options.ts';
import { FOLLOWER_SPECS, type FollowOptions, findEtcdctlVariable } from './follower-options.ts';
import { nearest } from './near-name.ts';
import { type OptionFile, valueText } from './option-file.ts';
import { badValue, contradiction, type OptionProblem } from './option-reading.ts';
import { apiKeyRule } from './option-rules.ts';
import { type OptionInputs, throwIfAny } from './option-sources.ts';
import { isRequired, type OptionSpec } from './option-spec.ts';
import { variableOf } from './options.ts';

export interface FollowerInputs extends Pick<OptionInputs, 'environment' | 'file'> {
  /** As they were typed, by the options' names. */
  readonly flags: Readonly<Record<string, string | undefined>>;
  readonly defaultStateDir: string;
}

interface Setting {
  readonly where: string;
  /** `null` if the file has a value that no option takes, such as an object. */
  readonly text: string | null;
  /** A relative path counts from here. Default: the working directory. */
  readonly directory?: string;
}

const HELP = 'See `backup follow --help`.';
/** A write is then archived within a second. No loss bound depends on it, and large batches save CPU. */
const DIRECTORY_SEGMENT_MS = 800;
const BILLED_SEGMENT_MS = 1_000;

/** Throws an `OptionsError` with every invalid option. */
export function resolveFollowOptions(inputs: FollowerInputs): FollowOptions {
  const problems = inputs.file === null ? [] : checkKeys(inputs.file);
  const given: Record<string, unknown> = {};
  for (const [key, spec] of FOLLOWER_SPECS) given[key] = readOption(spec, inputs, problems);
  throwIfAny(problems);

  const options = given as FollowOptions;
  for (const [isBroken, ...problem] of [...placeRules(options), apiKeyRule(options)]) {
    if (isBroken) problems.push(contradiction(...problem));
  }
  throwIfAny(problems);

  const { isBilled } = capabilitiesAt(options.archive);
  given['archiveSegmentIntervalMs'] ??= isBilled ? BILLED_SEGMENT_MS : DIRECTORY_SEGMENT_MS;
  given['stateDir'] ??= inputs.defaultStateDir;
  return options;
}

function checkKeys({ name: file, content }: OptionFile): OptionProblem[] {
  if (!isValues(content)) {
    const hint = 'Use the options’ names as keys, such as {"archive": "/srv/backups"}.';
    return [{ code: 'bad-value', where: file, message: `${file} must be a JSON object`, hint }];
  }

  const names = FOLLOWER_SPECS.map(([, { name }]) => name);
  const unknown = Object.keys(content).filter((name) => !names.includes(name));
  return unknown.map((name) => {
    const where = `${excerpt(name)} in ${file}`;
    const near = nearest(name, names);
    const hint = near === null ? HELP : `Did you mean ${near}?`;
    return { code: 'unknown', where, message: `unknown option ${where}`, hint };
  });
}

function readOption(spec: OptionSpec<unknown>, inputs: FollowerInputs, problems: OptionProblem[]): unknown {
  const setting = findSetting(spec, inputs);
  if (setting === null) {
    const where = `--${spec.name}`;
    if (isRequired(spec))
      problems.push({ code: 'missing', where, message: `${where} is required`, hint: HELP });
    return spec.initial;
  }

  const { where, text, directory } = setting;
  if (text === null) {
    problems.push({ code: 'bad-value', where, message: `${where} must be ${spec.kind.accepts}`, hint: HELP });
    return null;
  }

  const parsed = spec.kind.parse(text);
  if (parsed === null || 'problem' in parsed) {
    problems.push(badValue(spec, where, text, parsed));
    return null;
  }

  const { value } = parsed;
  const isLocal = ['path', 'location'].includes(spec.kind.name) && typeof value === 'string' && isPath(value);
  return isLocal && directory !== undefined ? path.resolve(directory, value) : value;
}

/** etcdctl's variables come last, because a shell may have them for another cluster than the file names. */
function findSetting(
  spec: OptionSpec<unknown>,
  { flags, environment, file }: FollowerInputs,
): Setting | null {
  const { name } = spec;
  const typed = flags[name];
  if (typed !== undefined) return { where: `--${name}`, text: typed };

  const own = environment[variableOf(name)];
  if (own) return { where: variableOf(name), text: own };

  const values: Values = isValues(file?.content) ? file.content : {};
  if (file !== null && (values[name] ?? '') !== '') {
    const text = valueText(values[name]);
    return { where: `${name} in ${file.name}`, text, directory: path.dirname(file.name) };
  }

  const variable = findEtcdctlVariable(spec);
  const text = variable && environment[variable];
  return text ? { where: variable, text } : null;
}
