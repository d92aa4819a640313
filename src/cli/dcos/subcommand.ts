import { posix } from 'node:path';
import { type Command, CommanderError, Option } from 'commander';
import { describeError } from '../../base/errors.ts';
import { OPTIONS } from '../../protocol/options/options.ts';
import { awaitOldSchedulers, explainAbsence } from '../../runtime/dcos/absent-scheduler.ts';
import { adminRouterRoute } from '../../runtime/http/admin-router.ts';
import type { DcosService } from '../../runtime/http/cosmos.ts';
import {
  configuredCluster,
  configuredDirectory,
  configuredService,
} from '../../runtime/http/dcos-settings.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { type CommandEntry, findEntry } from '../commands.ts';
import { enterDcosMode } from '../common/dcos-mode.ts';
import { parserOf } from '../common/option-values.ts';
import { prettyJson, printNote } from '../common/output.ts';

const NAME = 'dcos etcd';
const SUMMARY = 'Manage an etcd service';
const DEFAULT_SERVICE = 'etcd';

/** The CLI of DC/OS 1.11 checks `dcos config set etcd.…` against this schema. */
const CONFIG_SCHEMA = {
  type: 'object',
  properties: {
    service_name: { type: 'string', description: 'The service to use if --name is not given' },
    config: { type: 'string', description: 'The configuration directory to use if --config is not given' },
  },
  additionalProperties: false,
};

/**
 * Turns the program into `dcos etcd`.
 * @param entries the commands that are offered
 * @param typed the name of the command on the command line
 */
export function becomeSubcommand(
  program: Command,
  entries: readonly CommandEntry[],
  typed: string | undefined,
): void {
  program
    .name(NAME)
    .description(SUMMARY)
    .configureOutput({
      writeOut: (help) => void process.stdout.write(help.replace(suggestion, programName())),
    })
    .option(
      '--name <service>',
      `The service, such as /team/etcd; default: the DC/OS setting etcd.service_name, or ${DEFAULT_SERVICE}`,
      parserOf(OPTIONS.frameworkName.kind),
    )
    .option('--info', 'Show a one-line description')
    .addOption(new Option('--config-schema').hideHelp())
    .on('option:info', () => answer(SUMMARY))
    .on('option:config-schema', () => answer(prettyJson(CONFIG_SCHEMA)));
  // `restore` has its own --name for the restored member, so the service's --name must come before `restore`.
  if (typed === 'restore') program.enablePositionalOptions();
  else program.configureHelp({ showGlobalOptions: true });

  const givenService = (): string | null => program.opts<{ name?: string }>().name ?? null;
  const chosenService = async (): Promise<string | null> =>
    givenService() ?? (await configuredService(process.env));
  program.hook('preSubcommand', async () => await useConfiguredDirectory(chosenService));
  if (typed === 'permissions' || typed === 'check' || typed === 'status') {
    program.hook('preAction', async (_program, command) => {
      // Only `permissions`, `check` and `status --direct` take the scheduler's options.
      if (typed === 'status' && command.getOptionValue('direct') !== true) return;
      const { args } = command;
      // The default service must not override the name in an options file.
      const hasOwnName = args.some((word) => /^--(config|framework-name)(=|$)/.test(word));
      const service = hasOwnName ? givenService() : await chosenService();
      if (service !== null) args.unshift(`--framework-name=${service}`);
    });
  }
  const suggestion = new RegExp(
    `(?<![\\w/-])etcd-mesos(?=\\s+(${entries.map(({ name }) => name).join('|')})\\b)`,
    'g',
  );
  const findService = async (): Promise<DcosService> => {
    const [cluster, name] = await Promise.all([configuredCluster(process.env), chosenService()]);
    return { cluster, name: name ?? DEFAULT_SERVICE };
  };
  // Repeat --name in suggested commands. Otherwise, a pasted command would act on another service.
  const programName = (): string => (givenService() === null ? NAME : `${NAME} --name=${givenService()}`);
  let hasWaited = false;
  enterDcosMode({
    hasWaited: () => hasWaited,
    service: findService,
    awaitNewScheduler: async () => await awaitOldSchedulers(await findService(), createSystemClock()),
    route: async () => {
      const service = await findService();
      const onAbsence = explainAbsence(service, createSystemClock(), (notice) => {
        hasWaited = true;
        process.stderr.write(`${notice}\n`);
      });
      return { ...adminRouterRoute(service.cluster, service.name), onAbsence };
    },
    programFor: (command) => (findEntry(entries, command.split(' ')[0]) ? programName() : null),
  });
}

/** Lets the setting `etcd.config` stand in for ETCD_MESOS_CONFIG, but only for the directory's own service (rule D4). */
async function useConfiguredDirectory(chosenService: () => Promise<string | null>): Promise<void> {
  const directory = process.env['ETCD_MESOS_CONFIG'] ? null : await configuredDirectory(process.env);
  if (directory === null) return;

  const appId = posix.join('/', (await chosenService()) ?? DEFAULT_SERVICE);
  const { readSetup } = await import('../../install/setup/setup.ts');
  try {
    const { options } = await readSetup(directory, [], { isForClient: true });
    if (posix.join('/', options.frameworkName) === appId) process.env['ETCD_MESOS_CONFIG'] = directory;
  } catch (error) {
    printNote(`The DC/OS setting etcd.config is ignored: ${describeError(error)}`);
  }
}

/** Prints the text and ends the parsing successfully, as Commander does for --version. */
function answer(text: string): never {
  process.stdout.write(`${text}\n`);
  throw new CommanderError(0, 'answered', text);
}
