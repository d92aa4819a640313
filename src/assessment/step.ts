import { quote } from '../base/shell-quote.ts';
import type { PublishedView } from '../protocol/api/view.ts';
import { type OptionKey, optionSpec } from '../protocol/options/options.ts';
import { PACKAGE_KEYS } from './package-keys.ts';
import type { NextStep } from './phrase.ts';

/* What to do about a problem, as a value. It becomes text for one cluster, on DC/OS in the package's words. */

type Term =
  | { readonly option: OptionKey; readonly mark: string }
  | { readonly command: string; readonly flag?: string | undefined };
/** Sentences that name an option of the scheduler or a command are written with {@link sentences}. */
export type Remedy = string | readonly (string | Term)[];

export interface Step extends NextStep {
  /** What follows the command: the problem's slot, or the option that names the Mesos master. */
  readonly argument?: 'slot' | 'master';
}

export const sentences = (texts: TemplateStringsArray, ...terms: readonly (string | Term)[]): Remedy =>
  texts.flatMap((text, at) => [text, terms[at] ?? '']);
/** @param mark surrounds the option's name */
export const option = (key: OptionKey, mark = '`'): Term => ({ option: key, mark });
/** @param words what follows `etcd-mesos` */
export const command = (words: string, flag?: string): Term => ({ command: words, flag });

/** The remedies come first, because the step's advice leads up to its command. */
export function stepFor(
  view: PublishedView,
  slot: string | null,
  remedies: readonly Remedy[],
  step: Step,
): NextStep {
  const { packaged = false } = view.scheduler;
  const texts = remedies.map((remedy) => remedyText(withAwaitedUpdate(remedy, view), packaged));
  return {
    advice: [...texts, ...(packaged ? howToSet(remedies, view.framework.name) : []), step.advice].join(' '),
    command: commandText(step, slot, view.mesos.master),
  };
}

/** Only the plan knows whether the update needs `--force`, or must be resumed instead of started. */
function withAwaitedUpdate(remedy: Remedy, { plans }: PublishedView): Remedy {
  const awaited = plans.find(({ name }) => name === 'update')?.command;
  if (awaited === undefined || typeof remedy === 'string') return remedy;
  return remedy.map((part) => {
    const startsUpdate = typeof part === 'object' && 'command' in part && part.command === 'update start';
    return startsUpdate ? command(awaited) : part;
  });
}

export function commandText({ command, argument }: Step, slot: string | null, master: string | null): string {
  if (argument === 'slot') return `${command} ${quote(slot ?? '')}`;
  return argument === 'master' && master !== null ? `${command} --master ${quote(master)}` : command;
}

export function remedyText(remedy: Remedy, isPackaged = false): string {
  const textOf = (part: string | Term): string => {
    if (typeof part === 'string') return part;
    if ('command' in part) return `\`${part.command}\`${part.flag ? ` with \`${part.flag}\`` : ''}`;
    const key = isPackaged ? PACKAGE_KEYS[flagOf(part.option)] : null;
    const name = part.mark + (key ?? flagOf(part.option)) + part.mark;
    // Whoever can read the app can read a key's value, so nobody may be told to put a password there.
    return key?.endsWith('_secret') ? `the secret that ${name} names` : name;
  };
  return [remedy].flat().map(textOf).join('');
}

const ADVISES_CHANGE =
  /\b(?:re)?start (?:(?:the|this|every) scheduler with|(?:it |once )?with(?:out)? (?:the )?--)|No restart is needed/i;

/** Whether a message asks for a change of the scheduler's options or files, as if it had been started by hand. */
export const advisesChange = (message: string): boolean => ADVISES_CHANGE.test(message);

const flagOf = (key: OptionKey): string => `--${optionSpec(key).name}`;

function howToSet(remedies: readonly Remedy[], service: string): readonly string[] {
  const named = remedies
    .flat()
    .flatMap((part) => (typeof part === 'object' && 'option' in part ? part.option : []));
  const keyless = named.filter((one) => !PACKAGE_KEYS[flagOf(one)]).map(flagOf);
  const update = `dcos etcd --name=${quote(service)} update start --options=FILE`;
  return [
    ...[...new Set(named.flatMap((one) => PACKAGE_KEYS[flagOf(one)] ?? []))].map(
      (key) => `To set ${key}, write {"${key.replace('.', '": {"')}": VALUE}} to FILE and run \`${update}\`.`,
    ),
    ...(keyless.length === 0 ? [] : [`The package has no key for ${keyless.join(' or ')}.`]),
  ];
}
