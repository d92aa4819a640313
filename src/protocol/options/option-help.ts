import { defaultOf } from './option-spec.ts';
import { OPTION_KEYS, optionSpec, variableOf } from './options.ts';

/** Renders the `--help` text, with the description, default and environment variable of every option. */
export function optionHelp(columns = 100): string {
  const blocks = OPTION_KEYS.map(optionSpec).map((spec) => {
    const head = `  --${spec.name} <${spec.kind.name}>`;
    const facts = `Default: ${defaultOf(spec)}. Environment: ${variableOf(spec.name)}.`;
    return [head, ...wrap(spec.about, columns - 8), ...wrap(facts, columns - 8)].join('\n        ');
  });
  const config = [
    '  --config <path>',
    'A JSON file with options, or the configuration directory from `etcd-mesos init`.',
    'Flags override environment variables, which override the file.',
  ];
  return [config.join('\n        '), ...blocks].join('\n');
}

export function wrap(text: string, columns: number): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last === undefined || last.length + word.length + 1 > columns) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}
