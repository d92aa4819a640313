import { wrap } from '../../../src/base/wrap.ts';
import { type AliasReading, defaultOf, type OptionAlias } from '../../../src/protocol/options/option-spec.ts';
import { OPTION_KEYS, optionSpec } from '../../../src/protocol/options/options.ts';
import { RETIRED } from '../../../src/protocol/options/retired-options.ts';

/** Renders `docs/reference/options.md`. */
export function renderOptionReference(): string {
  const specs = OPTION_KEYS.map(optionSpec);
  const options = specs.map((spec) => {
    const initial = spec.initial === null ? defaultOf(spec) : `\`${defaultOf(spec)}\``;
    return [
      `\`--${spec.name}\``,
      spec.about,
      `${spec.kind.accepts}. Default: ${initial}`,
      EFFECTS[spec.changes],
    ];
  });
  const older = specs
    .filter(({ aliases }) => aliases.length > 0)
    .map(({ name, aliases }) => [`\`--${name}\``, aliases.map(aliasText).join(', ')]);
  return [
    ...HEAD,
    ...table(['option', 'meaning', 'value', 'a new value applies'], options),
    '## Older names',
    '',
    'The options of the 2015 etcd-mesos work, and so do four variables of the 2019 DC/OS package:',
    '',
    ...table(['option', 'older names'], older),
    'These are accepted with a warning, and have no effect: ' +
      `${RETIRED.filter(({ rejects }) => !rejects)
        .map((entry) => aliasName(entry.in, entry.name))
        .join(', ')}.`,
    'Beside `NODE_COUNT`, these are refused unless they are 0 or false: ' +
      `${RETIRED.filter(({ rejects }) => rejects)
        .map((entry) => aliasName(entry.in, entry.name))
        .join(', ')}.`,
    '',
  ].join('\n');
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  // Escape <name>, which Markdown would treat as HTML outside code spans.
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll(/<(?=[\w-]+>)/g, '\\<')).join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line), ''];
}

/** Renders `docs/reference/options.jsonc`. It lists the options of `--help`, with the non-essential ones commented out. */
export function renderOptionsFile(): string {
  const sections = OPTION_KEYS.map(optionSpec)
    .filter(({ isHidden }) => !isHidden)
    .flatMap((spec) => {
      const example = SET_IN_EXAMPLE[spec.name];
      const value = example ?? (spec.initial === null ? '' : spec.kind.format(spec.initial));
      const fallback = spec.initial === null ? [`Default: ${defaultOf(spec)}.`] : [];
      return [
        '',
        ...[spec.about, `Value: ${spec.kind.accepts}.`, ...fallback]
          .flatMap((text) => wrap(text, 110))
          .map((line) => `  // ${line}`),
        `  ${example === undefined ? '// ' : ''}"${spec.name}": ${JSON.stringify(value)},`,
      ];
    });
  return [
    '// Options for `etcd-mesos scheduler --config FILE`. Uncomment the options that you want to set.',
    '// An empty value is treated as unset.',
    '{',
    ...sections.slice(1),
    '}',
    '',
  ].join('\n');
}

const SET_IN_EXAMPLE: Readonly<Record<string, string>> = {
  master: 'http://10.0.0.1:5050',
  'framework-name': 'etcd',
};

const EFFECTS = {
  restart: 'when the scheduler restarts with it',
  'new members': 'to new members',
  update: 'to new members, and to running members through an [update](../update.md)',
  never: 'never: it cannot change while the cluster has members',
} as const;

const HEAD = [
  '# Options of the scheduler',
  '',
  'Generated from `src/protocol/options/options.ts` by `npm run docs`. [configure.md](../configure.md) is the introduction,',
  'and [options.jsonc](options.jsonc) an options file to begin with.',
  '',
  'To change an option, set it in `~/etcd/options.json` and run `etcd-mesos start --config ~/etcd`. The defaults below apply to',
  'options that this file does not have. `init` has chosen other values for some, such as `tls` and `mem`.',
  '',
  'The environment variable of `--cluster-size`, for example, is `ETCD_MESOS_CLUSTER_SIZE`, and its key in the file is',
  '`cluster-size`. In the file, nested objects are the same as names with dots: `{"mesos": {"master": "m:5050"}}` is `mesos.master`. An empty',
  'value is treated as unset. Unknown options are errors, and so are conflicting values for two names of the same option.',
  '',
  'A file passed to an option can be up to 1 MiB in size and can be a pipe, such as `--config <(jq …)`. Values may use',
  'Marathon’s port variables, such as `$PORT0`.',
  '',
  'Two options that are marked *never* have a procedure: [a new key for the backups](../backup.md#move-or-replace-an-archive),',
  'and [the state’s move to ZooKeeper](scheduler-state.md#move-the-state-to-zookeeper).',
  '',
  'Some options depend on each other:',
  '',
  '- `--election-timeout` must be at least 5 times `--heartbeat-interval`.',
  '- `--disk` must be at least 3 times `--quota-backend-bytes` plus 512 MiB. `--mem` must be at least an eighth of the quota plus 192 MiB.',
  '- `--reseed-timeout` must be at least 10 times `--election-timeout`. `--unreachable-timeout` must be at least `--election-timeout`.',
  '- `--zk-auth-file` needs a `zk://` address in `--zk-framework-persist` or `--master`.',
  '- Archive options need `--archive`. S3 options need an S3 archive, which requires `--archive-segment-interval` above 0.',
  '- `--initial-snapshot-key-file` needs `--initial-snapshot`.',
  '- `--artifact-uri` needs `--artifact-sha256`, and cannot be combined with `--artifact-file` or `--etcd-binary`.',
  '',
];

const READING_NOTES: Readonly<Record<AliasReading, string>> = {
  seconds: ' (a number without a unit means seconds)',
  verbosity: ' (2 or higher means `debug`)',
  'auto-reseed-2015': ' (`true` is treated as `terminal`)',
  'update-strategy-2019': ' (`parallel` is treated as `serial`)',
};

function aliasText(alias: OptionAlias): string {
  const isSingleDash = alias.in === 'flag' && alias.reading === 'auto-reseed-2015';
  const name = isSingleDash ? `\`-${alias.name}\` with one dash` : aliasName(alias.in, alias.name);
  const note =
    (alias.weak === true ? ' (overridden by the option’s other names)' : '') +
    (alias.beside === undefined ? '' : ` (only with \`${alias.beside}\`)`);
  return name + (alias.reading === undefined ? '' : READING_NOTES[alias.reading]) + note;
}

function aliasName(source: OptionAlias['in'], name: string): string {
  if (source === 'flag') return `\`--${name}\``;
  return source === 'environment' ? `\`${name}\`` : `\`${name}\` in the file`;
}
