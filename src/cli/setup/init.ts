import { existsSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline/promises';
import { type Command, Option } from 'commander';
import { describeError } from '../../base/errors.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { type AdoptionRequest, prepareAdoption } from '../../install/adopt/adoption.ts';
import type { CheckLine } from '../../install/check/check-line.ts';
import { checkSetup } from '../../install/check/check-setup.ts';
import { deliveryLines } from '../../install/keys/instruction.ts';
import {
  CLIENTS,
  DCOS_MASTER,
  DEFAULT_DATA_SIZE,
  type Facts,
  PLATFORMS,
} from '../../install/setup/choices.ts';
import { assertFitsPackage } from '../../install/setup/dcos.ts';
import { assertUnused, createDirectory } from '../../install/setup/new-directory.ts';
import { describeAccess, type ProxyAccess, proxyAddressesOf } from '../../install/setup/proxy-access.ts';
import { gapsOf, ownFileKeysOf, type Setup, SetupError } from '../../install/setup/setup.ts';
import { SHARED_USER } from '../../protocol/member-user.ts';
import { directoriesIn, isBucket } from '../../protocol/options/directory-options.ts';
import { urlKind } from '../../protocol/options/option-kinds.ts';
import { readOptionTable } from '../../protocol/options/option-reader.ts';
import { givenOptions, throwIfAny } from '../../protocol/options/option-sources.ts';
import { SCHEDULER_TABLE } from '../../protocol/options/option-table.ts';
import { type GivenOptions, OPTIONS, type OptionKey, optionSpec } from '../../protocol/options/options.ts';
import { URL_EXAMPLES } from '../../protocol/stores/store-kinds.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { DEFAULT_LISTEN } from '../../runtime/proxy/client-listeners.ts';
import { renderSetupCheck } from '../common/check-text.ts';
import { paintFor } from '../common/colours.ts';
import { configOption } from '../common/directory-defaults.ts';
import { integerParser, parsePath, parserOf } from '../common/option-values.ts';
import { printLine } from '../common/output.ts';
import { showOptions } from '../help/table-options.ts';
import { groupKind } from '../proxy/proxy-flags.ts';
import { refuseStraySecrets } from './stray-secrets.ts';

interface Flags extends Facts, ProxyAccess, Partial<Omit<AdoptionRequest, 'runWith'>> {
  readonly config?: string;
  readonly check: boolean;
}

/** The proxy does not run as root. */
const LOOPBACK_PORT_MIN = 1024;
/** The proxy serves its status two ports higher. */
const LOOPBACK_PORT_MAX = 65_533;
const WHO_CONNECTS =
  'Who may use the proxy: root, the name of a group, or loopback for every user of its host';

const HELP = `
In a terminal, it asks for --config, --master and --archive if they are missing.
Every option in scheduler --help is accepted too, and replaces init's choice.
Files that options name are copied.

Example:
  etcd-mesos init --config ~/etcd --master 10.0.0.1:5050 --archive /mnt/archive
  etcd-mesos start --config ~/etcd`;

const parseGroup = parserOf(groupKind);

export function register(command: Command): void {
  showOptions(command, [
    new Option('--master <urls>', 'The Mesos masters, or their zk:// address. Not needed on DC/OS'),
    new Option('--archive <location>', `Where backups are stored: a directory, or ${URL_EXAMPLES}`),
  ]);

  command
    .usage('[options] [scheduler options]')
    .addOption(configOption('The configuration directory to create'))
    .addOption(
      new Option('--run-with <platform>', 'What runs the scheduler').choices(PLATFORMS).default('systemd'),
    )
    .addOption(new Option('--client <kind>', 'What uses etcd').choices(CLIENTS).default('other'))
    .addOption(
      new Option('--data-size <size>', 'Maximum size of the database, including its history')
        .argParser(parserOf(OPTIONS.quotaBytes.kind))
        .default(DEFAULT_DATA_SIZE, '2GiB'),
    )
    .option('--no-check', 'Write the directory without checking Mesos, the backups and etcd')
    .optionsGroup('For a running scheduler that has no directory:')
    .addOption(
      new Option(
        '--adopt [service]',
        'Keep the options and the order key of this process ID, Marathon app or DC/OS service',
      ).conflicts('dataSize'),
    )
    .option(
      '--marathon <url>',
      'Marathon’s address, if it runs that scheduler',
      parserOf(urlKind(['http', 'https'])),
    )
    .optionsGroup('Who may use the proxy:')
    .option('--socket-group <group>', 'A group that may use the proxy’s socket, besides root', parseGroup)
    .addOption(
      new Option('--loopback [port]', 'Let the proxy also listen on 127.0.0.1, for every user of its host')
        .argParser(integerParser(LOOPBACK_PORT_MIN, LOOPBACK_PORT_MAX))
        .preset(String(DEFAULT_LISTEN.port)),
    )
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', HELP)
    .action(async () => await init(command).finally(endDespiteHungFiles));
}

async function init(command: Command): Promise<void> {
  const inputs = { argv: command.args, environment: process.env, file: null };
  const typed = givenOptions(inputs);
  const read = readOptionTable(SCHEDULER_TABLE, inputs);
  throwIfAny(read.findings.doubts);
  refuseStraySecrets(command, read);

  const isNew = command.opts<Flags>().adopt === undefined;
  const given = process.stdin.isTTY && isNew ? await askForRest(command, typed) : typed;
  const flags = command.opts<Flags>();
  if (!flags.config) command.error('error: init needs --config with the name of a new directory');
  const directory = path.resolve(flags.config);
  await assertUnused(directory);

  const { adopt } = flags;
  const adoption = adopt === undefined ? undefined : await prepareAdoption({ ...flags, adopt }, given);
  const setup = await createDirectory(directory, { ...flags, given, adoption }, async (draft) => {
    if (flags.loopback === draft.options.port)
      command.error('error: --loopback names the scheduler’s own --port');
    if (flags.runWith.startsWith('dcos')) await assertFitsPackage(draft);
    if (flags.check) await check(draft, flags);
  });
  for (const remark of adoption?.remarks ?? []) printLine(remark);
  for (const line of await nextSteps(setup, flags)) printLine(line);
}

/** Asks nothing if the command line is complete, so that it does the same in a terminal as in a script. */
async function askForRest(command: Command, typed: Partial<GivenOptions>): Promise<Partial<GivenOptions>> {
  const flags = (): Flags => command.opts<Flags>();
  const needsMaster = (): boolean => !flags().runWith.startsWith('dcos');
  if (flags().config && typed.archive && (typed.masterUrls || !needsMaster())) return typed;
  const given: Record<string, unknown> = { ...typed };
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const ask = async (
    question: string,
    otherwise: string | null,
    take: (text: string) => void,
  ): Promise<void> => {
    for (;;) {
      const text = await terminal
        .question(`${question}${otherwise === null ? '' : ` [${otherwise}]`}: `)
        .catch(() => command.error('Nothing was written.', { exitCode: 1 }));
      try {
        return text.trim() === '' && otherwise !== null ? undefined : take(text.trim());
      } catch (error) {
        process.stderr.write(`${describeError(error)}\n`);
      }
    }
  };
  const askFor = async (key: OptionKey, question: string, otherwise: string | null = null): Promise<void> => {
    if (key in given) return;
    await ask(question, otherwise, (text) =>
      Object.assign(given, { [key]: parserOf(optionSpec(key).kind)(text) }),
    );
  };
  for (const option of command.options.filter(
    ({ required, long }) => required && long !== '--socket-group' && long !== '--marathon',
  )) {
    const name = option.attributeName();
    if (command.getOptionValue(name) && command.getOptionValueSource(name) !== 'default') continue;
    const parse = option.parseArg ?? parsePath;
    const question = `${option.description}${option.argChoices ? ` (${option.argChoices.join(', ')})` : ''}`;
    const otherwise = option.defaultValueDescription ?? option.defaultValue ?? null;
    await ask(question, otherwise, (text) => command.setOptionValue(name, parse(text, undefined)));
  }
  if (needsMaster()) await askFor('masterUrls', 'The Mesos masters, as HOST:5050 or zk://HOST:2181/mesos');
  if (flags().runWith === 'marathon')
    await askFor('artifactImage', 'The image of etcd-mesos in your registry');
  for (const key of ['archive', 'archiveCopy'] as const) {
    const [what, otherwise] = key === 'archive' ? ['A location', null] : ['A second location', 'none'];
    await askFor(key, `${what} for backups, as a directory or s3://bucket/prefix`, otherwise);
    if (!isBucket(given[key])) continue;
    await askFor(`${key}S3Endpoint`, 'Its S3 server', 'Amazon S3');
    if (given[`${key}S3Endpoint`])
      await askFor(`${key}S3PathStyle`, 'Whether it needs path-style requests', 'false');
    await askFor(`${key}S3CredentialsFile`, 'The file with its credentials', 'none');
  }
  await askFor('archiveKeepThinned', 'Backups to keep beyond 30 days, such as weekly=26,monthly=12', 'none');
  await askFor('tlsCaCertificateFile', 'The certificate of your own CA', 'the scheduler makes a CA');
  if (given['tlsCaCertificateFile']) await askFor('tlsCaKeyFile', 'The file with its key', 'the same');
  const { client, socketGroup, loopback } = flags();
  if (client === 'other' && socketGroup === undefined && loopback === undefined)
    await ask(WHO_CONNECTS, 'root', (text) => setWhoConnects(command, text));
  terminal.close();
  return given;
}

function setWhoConnects(command: Command, answer: string): void {
  if (answer === 'loopback') command.setOptionValue('loopback', DEFAULT_LISTEN.port);
  else if (answer !== 'root') command.setOptionValue('socketGroup', parseGroup(answer));
}

async function check(setup: Setup, { runWith, adopt }: Flags): Promise<void> {
  const { options } = setup;
  const fileKeys = runWith === 'systemd' ? undefined : ownFileKeysOf(setup);
  const found = await checkSetup(options, createSystemClock(), new AbortController().signal, {
    fileKeys,
    isAdoption: adopt !== undefined,
  });
  const isDcos = runWith.startsWith('dcos');
  // A scheduler that runs as a task sees other names, mounts and programs than this machine.
  const isInside = options.masterUrls.includes(DCOS_MASTER);
  const isElsewhere = (place: string | null): boolean =>
    runWith !== 'systemd' && !isBucket(place) && !existsSync(place ?? '');
  const isUnseen = ({ topic, result }: CheckLine): boolean =>
    (topic === 'etcd' && isDcos) ||
    (topic === 'archive' && isElsewhere(options.archive)) ||
    (topic === 'copy' && isElsewhere(options.archiveCopy)) ||
    (['master', 'state'].includes(topic) && isInside && result === 'failed');
  const unseen = { result: 'unknown', observed: 'not visible from this machine', advice: null } as const;
  const lines = found.lines
    .filter((line) => !isUnseen(line) || line === found.lines.find(({ topic }) => topic === line.topic))
    .map((line) => (isUnseen(line) ? { ...line, ...unseen } : line));
  const ok = lines.every(({ result }) => result !== 'failed');
  process.stdout.write(renderSetupCheck({ ok, lines }, paintFor(process.stdout, process.env)));
  if (ok) return;
  throw new SetupError('check-failed', 'the check has failed, so nothing was written', {
    hint: 'Correct what has failed. If only this machine cannot reach it, add --no-check.',
  });
}

async function nextSteps(setup: Setup, flags: Flags): Promise<readonly string[]> {
  const { runWith } = flags;
  const { directory, options } = setup;
  const sudo = runWith === 'systemd' && process.getuid?.() !== 0 ? ['sudo'] : [];
  const marathon =
    runWith === 'marathon' ? ['--marathon', hideCredentials(flags.marathon ?? 'http://MARATHON:8080')] : [];
  return [
    '',
    `Wrote ${directory}. Keep a copy outside this site: without it, the backups cannot be read.`,
    ...gapsOf(setup),
    ...(runWith === 'systemd' ? [] : await deliveryLines(setup)),
    ...directoriesIn(runWith === 'dcos-secret-store' ? options : {}).map(
      (place) =>
        `On the scheduler’s agents, the user ${options.user ?? SHARED_USER} must be able to write to ${place}.`,
    ),
    ...((options.secretFile ?? options.serviceAccount) === null ? [] : [proxyLoginNote(runWith)]),
    ...describeAccess(proxyAddressesOf(options.frameworkName, flags), flags.socketGroup),
    ...accessNotes(flags),
    'Next:',
    `  ${lineOf([...sudo, 'etcd-mesos', 'start', '--config', directory, ...marathon])}`,
  ];
}

function accessNotes({ runWith, client, socketGroup, loopback }: Flags): readonly string[] {
  if (socketGroup !== undefined) {
    const hosts = runWith === 'systemd' ? 'the scheduler’s host and on each client’s' : 'each client’s host';
    return [`The group ${socketGroup} must exist on ${hosts}.`];
  }
  if (client === 'kubernetes' || loopback !== undefined) return [];
  return ['For a client that is not root, set socket-group in proxy/proxy.json. See docs/install.md.'];
}

/** The scheduler's login may destroy volumes, so no proxy gets it. */
function proxyLoginNote(runWith: Facts['runWith']): string {
  return runWith === 'systemd'
    ? 'The proxies get no Mesos login. Copy their folder only after start, which adds the scheduler’s address if they need it.'
    : 'The proxies get no Mesos login. If the master asks them for one, add one that can only view to proxy/proxy.json. See docs/start.md.';
}
