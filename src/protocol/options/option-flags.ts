import { hideCredentials } from '../../base/hide-credentials.ts';
import { command, sentences } from '../../base/message.ts';
import { excerpt } from '../../base/printable-text.ts';
import { ETCD_TUNING } from './etcd-tuning.ts';
import { type Entry, type Findings, parseRawOption, type Reading, withoutValue } from './option-reading.ts';

const ARGUMENTS_MAX = 1000;

/** Parses the command-line options. The `--config` file is read separately. */
export function readFlags<Key extends string>(
  argv: readonly string[],
  reading: Reading<Key>,
): readonly Entry<Key>[] {
  const { table, findings } = reading;
  if (argv.length > ARGUMENTS_MAX) {
    findings.problems.push({
      code: 'unknown',
      where: 'the command line',
      message: `the command line has ${argv.length} arguments; the maximum is ${ARGUMENTS_MAX}`,
      hint: sentences`See ${command(`${table.command} --help`)}.`,
    });
    return [];
  }
  const entries: Entry<Key>[] = [];
  let config: string | null = null;
  for (const { name, text, spelled } of splitFlags(argv, findings)) {
    // The DC/OS package from 2015 passes every flag, even unset ones. Treat an empty `-name=` as unset.
    if (name.startsWith('-') && text === '') continue;
    if (isConfig(name)) {
      if (text === null) findings.problems.push(withoutValue(spelled, 'a path'));
      else if (config !== null && config !== text)
        findings.warnings.push(`${spelled} is set twice, so the earlier value ${excerpt(config)} is ignored`);
      config = text;
      continue;
    }
    const entry = parseRawOption({ source: 'flag', name, where: spelled, text }, reading);
    if (entry !== null) entries.push(entry);
  }
  return entries;
}

interface Flag {
  readonly name: string;
  readonly text: string | null;
  readonly spelled: string;
}

/** Parses `--name value`, `--name=value` and the legacy `-name=value`. Reports any other argument as a problem. */
export function splitFlags(argv: readonly string[], findings: Findings): readonly Flag[] {
  const flags: Flag[] = [];
  for (let index = 0; index < argv.length; index += 1) {
    const word = argv[index] ?? '';
    const match = /^(--?)([A-Za-z][A-Za-z0-9_-]*)(?:=([\s\S]*))?$/.exec(word);
    if (match === null) {
      const shown = excerpt(hideCredentials(word));
      findings.problems.push({
        code: 'unknown',
        where: shown,
        message: `"${shown}" is not an option`,
        hint: sentences`Write options as --name value or --name=value. See ${command('scheduler --help')}.`,
      });
      continue;
    }
    const name = match[2] ?? '';
    let text = match[3] ?? null;
    const next = argv[index + 1];
    if (text === null && next !== undefined && (!isFlag(next) || takesFlags(name)) && !takesNoValue(name)) {
      text = next;
      index += 1;
    }
    // Keep a single leading dash, because the legacy `-name` can mean something different from `--name`.
    flags.push({ name: match[1] === '-' ? `-${name}` : name, text, spelled: `${match[1]}${name}` });
  }
  return flags;
}

export const isConfig = (name: string): boolean => name === 'config' || name === '-config';
const isFlag = (word: string): boolean => /^--?[A-Za-z]/.test(word);
const takesFlags = (name: string): boolean => name === ETCD_TUNING.etcdFlags.name;
/** Whether `name` is one of the boolean flags of the original etcd-mesos from 2015. */
const takesNoValue = (name: string): boolean =>
  ['logtostderr', 'alsologtostderr', 'single-instance-per-slave'].includes(name);
