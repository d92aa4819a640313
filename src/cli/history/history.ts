import { type Command, InvalidArgumentError, Option } from 'commander';
import { command, sentences } from '../../base/message.ts';
import { etcdId } from '../../protocol/identifiers.ts';
import { snapshotLocationKind } from '../../protocol/options/recovery-options.ts';
import { bytesOfArgument } from '../../runtime/machine/argument-bytes.ts';
import type { GivenScope } from '../../undo/history/history.ts';
import { isNamespaced, type ObjectName, parseKind, parseObjectName } from '../../undo/kubernetes/names.ts';
import { addArchiveOptions, MOMENT, parseEpoch, parseMoment, WORK_DIR } from '../backup/archive-flags.ts';
import { integerParser, parseNonEmpty, parsePath, parserOf } from '../common/option-values.ts';
import { forReader } from '../common/reader.ts';
import { addConnectionOptions } from '../common/scheduler-flags.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { addFollowerExample } from '../help/follower-examples.ts';
import { addGroup, SHARED_HEADINGS } from '../help/headings.ts';
import { decryptionOption } from './decryption-flag.ts';
import { addEndpointOptions } from './endpoint-flags.ts';
import {
  type DiffFlags,
  FORMATS,
  type FormatFlags,
  type GetFlags,
  type HistoryFlags,
  type LogFlags,
  OBJECT_FORMATS,
  type UndoFlags,
} from './history-flags.ts';

const VALUES = 'Show the values too. They may be secrets';
/** The newest changes are kept in memory. */
const LIMIT_MAX = 10_000;

/** Registers `backup log`, `get`, `diff` and `undo`. */
export function registerHistory(backup: Command): void {
  const log = addFollowerExample(addWorkDir(addScope(backup.command('log'), 'default: all keys')), 'log')
    .description('List the changes between two moments')
    .option(
      '--from <moment>',
      'A revision or a time such as "1h ago"; default: the start of the archive',
      parseMoment,
    )
    .addOption(
      new Option('--since <time>', 'The same as --from, also as a duration such as 1h')
        .argParser(parseSince)
        .conflicts('from'),
    )
    .option('--to <moment>', MOMENT, parseMoment, 'head')
    .option(
      '--summary',
      'Show the largest deletions and the latest edits, and with --verbose count the changes by time and prefix',
    )
    .addOption(
      new Option(
        '--edits',
        'List only what people and deployment tools have done to Kubernetes objects, with the program and the fields',
      ).conflicts('summary'),
    )
    .addOption(
      new Option('--limit <count>', 'List only this many of the newest changes or edits')
        .argParser(integerParser(1, LIMIT_MAX))
        .conflicts('summary'),
    )
    .addOption(new Option('--values', VALUES).conflicts('summary'))
    .addOption(decryptionOption());
  addVerboseOption(log).action(
    async (key: Buffer | undefined, { since, ...typed }: LogFlags & { since?: string }) => {
      const flags = since === undefined ? typed : { ...typed, from: since };
      await (await import('./log.ts')).printLog(readScopeOf(log, key, flags) ?? everything(flags), flags);
    },
  );
  registerUndo(addSnapshot(addWorkDir(addScope(backup.command('undo')))));
  const get = addFollowerExample(addSnapshot(addWorkDir(addScope(backup.command('get')))), 'get')
    .description('Print keys or Kubernetes objects as they were at some moment, as etcdctl or kubectl does')
    .option('--at <moment>', MOMENT, parseMoment, 'head');
  addObjectFormats(addKeyFormats(get)).action(async (key: Buffer | undefined, flags: GetFlags) => {
    const scope =
      readScopeOf(get, key, flags) ?? get.error('error: specify a key, --prefix, --namespace or --object');
    if (flags.output === undefined) await (await import('./get.ts')).printKeys(scope, flags);
    else await (await import('./get-objects.ts')).printObjects(scope, flags.output, flags);
  });
  const diff = backup
    .command('diff')
    .argument('<from>', MOMENT, parseMoment)
    .argument('<to>', 'Another such moment', parseMoment);
  addWorkDir(addScope(diff, 'default: all keys'))
    .description(
      'List the keys that were created, changed and deleted from one moment to another, and the fields of Kubernetes objects',
    )
    .option('--values', VALUES)
    .option('--all', 'Also list Events, Leases, and objects of which only the status differs')
    .addOption(decryptionOption())
    .action(async (from: string, to: string, key: Buffer | undefined, flags: DiffFlags) => {
      await (await import('./diff.ts')).printDiff(
        readScopeOf(diff, key, flags) ?? everything(flags),
        [from, to],
        flags,
      );
    });
}

/** Adds the options of {@link FormatFlags}, except `--json`. */
export function addKeyFormats(command: Command): Command {
  return command
    .option('--values', VALUES)
    .addOption(
      new Option('--print-value-only', 'Show only the values').conflicts('json').implies({ values: true }),
    )
    .option('--hex', 'Show keys and values in hexadecimal')
    .addOption(
      new Option('-w, --write-out <format>', 'Output format')
        .choices(FORMATS)
        .default('simple')
        .conflicts('json'),
    )
    .hook('preAction', () => {
      if (command.opts<FormatFlags>().writeOut === 'protobuf' && process.stdout.isTTY)
        command.error('error: --write-out protobuf is binary. Redirect the output to a file or a program');
    });
}

/** Adds the options of `ObjectFlags`. */
function addObjectFormats(command: Command): Command {
  const options = [
    new Option('-o, --output <format>', 'Print whole objects, with the data of Secrets').choices(
      OBJECT_FORMATS,
    ),
    new Option('--export', 'Print them for kubectl create in another namespace or cluster'),
    new Option('--show-managed-fields', 'Keep the managedFields').conflicts('export'),
    decryptionOption(),
  ];

  return addGroup(command, 'Printing Kubernetes objects:', () => {
    for (const option of options) {
      option.conflicts(['json', 'writeOut', 'hex', 'printValueOnly']);
      command.addOption(option.long === '--output' ? option : option.implies({ output: 'yaml' }));
    }
  });
}

function registerUndo(undo: Command): void {
  undo
    .description('Stop a deletion, and put deleted keys back into the running cluster, after a preview')
    .option(
      '--to <moment>',
      'The revision or time, such as "10m ago", whose keys come back; default: just before their latest deletion, or the end of a --snapshot',
      parseMoment,
    )
    .option('--until <moment>', 'Undo only the changes up to this moment', parseMoment)
    .addOption(
      new Option(
        '--before-deletion',
        'Select only the keys whose deletion began between --to and --until, each as it was at that moment',
      ).conflicts('prune'),
    )
    .option(
      '--except <kind/name>',
      'Leave out this object or key, and the objects that cannot do without it. Repeatable',
      (text, earlier: readonly Buffer[] = []) => [...earlier, parseKey(parseNonEmpty(text))],
    )
    .option('--list', 'Name every key in the preview')
    .option('--values', 'Show the values of the fields that differ. They may be secrets')
    .addOption(decryptionOption())
    .addOption(new Option('--dry-run', 'Show the preview, and change nothing').conflicts('yes'))
    .option('--yes', 'Do not ask for confirmation');
  addVerboseOption(undo);
  addGroup(undo, 'Changing more:', () =>
    undo
      .option('--cascade', 'Also select the Kubernetes objects that depend on the selected ones')
      .option('--overwrite', 'Also revert keys that have changed since')
      .option('--prune', 'Also delete keys that were created since')
      .option(
        '--include-expired',
        'Also put back keys whose lease has expired or was revoked. They get no lease',
      )
      .option(
        '--apiserver-has-key <names>',
        'Encryption keys that kube-apiserver can read although no object uses them, such as aescbc:v1:key1',
        parseKeyNames,
      )
      .option(
        '--into-other-cluster <id>',
        'Put the keys into the cluster with this ID, although the backup is of another one',
        parseClusterId,
      ),
  );
  addFollowerExample(addEndpointOptions(undo), 'undo')
    .addHelpText(
      'after',
      '\nExit code: 0 on success, 1 if the undo is refused, declined or unfinished, or if an object is left out as harmful, stays marked for deletion or is deleted again, 2 for invalid input.',
    )
    .action(async (key: Buffer | undefined, flags: UndoFlags) => {
      const scope =
        scopeOf(undo, key, flags) ?? undo.error('error: specify a key, --prefix, --namespace or --object');
      if (scope.kind === 'prefix' && scope.text.length === 0) {
        const way =
          flags.endpoints === undefined
            ? sentences`use ${command('restore --into-cluster')}`
            : 'see docs/any-etcd.md';
        undo.error(forReader(sentences`error: the prefix is empty. To take the whole cluster back, ${way}`));
      }
      if (flags.until !== undefined && flags.to === undefined) undo.error('error: --until needs --to');
      if (flags.prune && (flags.to ?? flags.snapshot) === undefined) undo.error('error: --prune needs --to');
      await (await import('./undo.ts')).undoKeys(scope, flags);
    });
}

function addScope(command: Command, otherwise?: string): Command {
  addConnectionOptions(addArchiveOptions(command)).argument(
    '[key]',
    ['One key, with --prefix the start of the keys, or with -n an object such as cm/flags', otherwise ?? []]
      .flat()
      .join('; '),
    parseKey,
  );
  addGroup(command, 'Selecting keys:', () => addSelectors(command));
  return addGroup(command, SHARED_HEADINGS.archive, () =>
    command.option(
      '--epoch <number>',
      'Epoch to read; default: the newest, or for a time, the epoch at that time',
      parseEpoch,
    ),
  );
}

function addSelectors(command: Command): void {
  command
    .option('--prefix [prefix]', 'Select the keys that start with this, or with <key>', parseKey)
    .addOption(
      new Option('-n, --namespace <name>', 'Select a Kubernetes namespace and its objects')
        .argParser(parseNamespace)
        .conflicts('prefix'),
    )
    .addOption(
      new Option(
        '--object <kind/name>',
        'Select a Kubernetes object, such as deployment/shop/web, or deployment/web with --namespace. An undo also selects what it owns. Repeatable',
      )
        .argParser(parseObject)
        .conflicts('prefix'),
    )
    .option(
      '--etcd-prefix <prefix>',
      'The --etcd-prefix of kube-apiserver; default: found in the archive',
      parseEtcdPrefix,
    );
}

/** Lets a command read a snapshot file in place of the archive, also where the environment names one. */
function addSnapshot(command: Command): Command {
  const accepts = 'the path or http(s) URL of a snapshot file';
  const snapshot = new Option(
    '--snapshot <file>',
    'Read this snapshot file or URL in place of an archive (plain, gzip, zstd or zip)',
  )
    .argParser(parserOf({ ...snapshotLocationKind, accepts }))
    .conflicts(['epoch', 'until', 'beforeDeletion'])
    .helpGroup(SHARED_HEADINGS.archive);

  return command.addOption(snapshot).hook('preAction', () => {
    if (['snapshot', 'archive'].every((name) => command.getOptionValueSource(name) === 'cli'))
      command.error('error: specify only one of --archive and --snapshot');
  });
}

const addWorkDir = (command: Command): Command =>
  addGroup(command, SHARED_HEADINGS.archive, () =>
    command.option('--work-dir <directory>', WORK_DIR, parsePath),
  );

const everything = ({ etcdPrefix }: HistoryFlags): GivenScope => ({ kind: 'prefix', text: '', etcdPrefix });

/** A command that only reads also takes a kind, as in `kubectl get deploy -n shop`. */
function readScopeOf(command: Command, key: Buffer | undefined, flags: HistoryFlags): GivenScope | null {
  const { namespace, object, etcdPrefix } = flags;
  const objectKind = namespace === undefined || object !== undefined ? null : parseKind(String(key ?? ''));
  if (namespace === undefined || objectKind === null) return scopeOf(command, key, flags);

  if (isNamespaced({ kind: objectKind }) === false) refuseNamespace(command, objectKind);
  return { kind: 'namespace', text: namespace, objectKind, etcdPrefix };
}

/** Returns `null` if the command line selects nothing. */
function scopeOf(command: Command, key: Buffer | undefined, flags: HistoryFlags): GivenScope | null {
  const { prefix, namespace, etcdPrefix } = flags;
  if (flags.object !== undefined) {
    if (key !== undefined)
      command.error('error: specify either a key or --object. For several objects, repeat --object');
    const names = flags.object.map((name) => placeObject(command, name, namespace ?? null));
    return { kind: 'object', names, etcdPrefix };
  }

  const named = key !== undefined && meansObject(flags) ? parseObjectName(key.toString()) : null;
  if (named !== null)
    return { kind: 'object', names: [placeObject(command, named, namespace ?? null)], etcdPrefix };

  if (key !== undefined && (namespace !== undefined || prefix instanceof Buffer))
    command.error('error: specify only one of a key, a prefix and a namespace. An object is KIND/NAME');
  if (namespace !== undefined) return { kind: 'namespace', text: namespace, etcdPrefix };
  if (prefix instanceof Buffer) return { kind: 'prefix', text: prefix, etcdPrefix };
  if (key === undefined) return prefix === undefined ? null : command.error('error: --prefix needs a prefix');
  if (key.length === 0 && prefix === undefined) command.error('error: the key is empty');
  return { kind: prefix === true ? 'prefix' : 'key', text: key, etcdPrefix };
}

/** Whether an argument such as `deployment/web` is meant as for kubectl. The keys of objects begin with a slash. */
function meansObject(flags: HistoryFlags): boolean {
  const isOfKubernetes = flags.namespace !== undefined || 'output' in flags || 'edits' in flags;
  return isOfKubernetes && flags.prefix === undefined;
}

/** As for kubectl, `--namespace` does not apply to a cluster-wide kind. There is no default namespace, though. */
function placeObject(command: Command, object: ObjectName, namespace: string | null): ObjectName {
  const { kind, name } = object;
  const placed = { kind, namespace: object.namespace ?? namespace, name };
  const needsNamespace = isNamespaced(object);

  if (needsNamespace === false && object.namespace !== null) refuseNamespace(command, kind);
  if (needsNamespace === true && placed.namespace === null)
    command.error(
      `error: ${kind} is a kind with a namespace. Add --namespace, or write --object ${kind}/NAMESPACE/NAME`,
    );
  return needsNamespace === false ? object : placed;
}

function refuseNamespace(command: Command, kind: string): never {
  return command.error(`error: ${kind} is a cluster-wide kind. Write --object ${kind}/NAME`);
}

function parseObject(text: string, earlier: readonly ObjectName[] = []): readonly ObjectName[] {
  const name = parseObjectName(text);
  if (name === null)
    throw new InvalidArgumentError('It must be KIND/NAME or KIND/NAMESPACE/NAME, such as secret/shop/db.');
  return [...earlier, name];
}

function parseSince(text: string): string {
  const relative = `${text} ago`;
  const moment = parseMoment(relative);
  return moment === relative ? parseMoment(text) : moment;
}

export function parseKey(text: string): Buffer {
  const bytes = bytesOfArgument(text);
  if (bytes === null) throw new InvalidArgumentError('On this system it must be UTF-8.');
  return bytes;
}

function parseKeyNames(text: string, earlier: readonly string[] = []): readonly string[] {
  // A name may contain colons and commas.
  const names = text.split(/,(?=identity(?:,|$)|\w+:v\d+:)/);
  if (names.every((name) => /^(identity|\w+:v\d+:[^:].*)$/.test(name))) return [...earlier, ...names];
  throw new InvalidArgumentError(
    'It must name keys as the preview does, such as aescbc:v1:key1 or identity.',
  );
}

function parseClusterId(text: string): string {
  if (etcdId.safeParse(text).success) return text;
  throw new InvalidArgumentError('It must be a cluster ID in hexadecimal, as the refusal prints it.');
}

function parseNamespace(text: string): string {
  if (/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(text)) return text;
  throw new InvalidArgumentError(
    'It must be the name of a namespace: lower-case letters, digits and dashes.',
  );
}

/** kube-apiserver cleans its prefix in the same way. */
const parseEtcdPrefix = (text: string): string =>
  `/${parseNonEmpty(text)}/`.replace(/\/+/g, '/').slice(0, -1);
