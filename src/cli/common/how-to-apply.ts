import { advisesChange } from '../../assessment/step.ts';
import { quote } from '../../base/shell-quote.ts';
import { ONE_START_KEYS } from '../../protocol/options/option-groups.ts';
import { optionSpec } from '../../protocol/options/options.ts';
import { knownCircumstances } from './advised-options.ts';

/*
 * A scheduler does not know who starts it, and may be of an earlier release. So its advice speaks of flags and files,
 * and the command line adds what that means for the owner of a configuration directory.
 */

const FLAGS_OF_START = [...ONE_START_KEYS, 'rehearseInto' as const].map((key) => `--${optionSpec(key).name}`);

/** Returns no lines unless `messages` advise a change of the scheduler's options or files. */
export function howToApply(
  messages: readonly string[],
  directory: string | undefined = knownCircumstances()?.directory,
): readonly string[] {
  const advice = messages.filter(advisesChange).join('\n');
  if (directory === undefined || advice === '') return [];
  const flags = FLAGS_OF_START.filter((flag) => advice.includes(flag));
  return [
    'Change options in options.json. To apply any edit of the directory, run:',
    `  etcd-mesos start --config ${quote(directory)}`,
    ...flags.map((flag) => `${flag} goes on that command line, not into options.json.`),
  ];
}
