import path from 'node:path';
import { type Command, Option } from 'commander';
import { command as advisedCommand, sentences } from '../../base/message.ts';
import { proxyFolderOf } from '../../install/setup/command-defaults.ts';
import type { Settings } from '../../install/start/platform.ts';
import type { StartRequest } from '../../install/start/start-cluster.ts';
import { PROXY_FILE } from '../../protocol/options/directory-options.ts';
import { ONE_START_KEYS } from '../../protocol/options/option-groups.ts';
import { urlKind } from '../../protocol/options/option-kinds.ts';
import { OPTIONS, optionSpec } from '../../protocol/options/options.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import { noteCircumstances } from '../common/advised-options.ts';
import { confirm } from '../common/confirm.ts';
import { configOption } from '../common/directory-defaults.ts';
import { parserOf } from '../common/option-values.ts';
import { readRows } from '../common/read-rows.ts';
import { forReader, readConfiguration } from '../common/reader.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { conflictIn, type ProxyFlags, proxyOptions, roleOptionsOf } from '../proxy/proxy-flags.ts';

interface Flags {
  readonly config: string;
  readonly master?: readonly string[];
  readonly marathon?: string;
  readonly dryRun?: true;
  readonly wait?: true;
  readonly replaceService?: true;
  readonly yes?: true;
  readonly rehearseInto?: string;
}

const HELP = `
Compares the directory with what is installed, and restarts only what differs.
Then it waits until the cluster serves, and takes its first backup. Under systemd
it needs root, and also starts a proxy. Given only the folder proxy, it starts
only that. Run it again after you change the directory.

After a lost site (docs/lost-site.md):
  etcd-mesos start --config ~/etcd --master 10.1.0.1:5050 --bootstrap=restore`;

export function register(command: Command): void {
  command.addOption(configOption('The configuration directory that init wrote').makeOptionMandatory());
  addVerboseOption(command)
    .addOption(new Option('--dry-run', 'Print the plan, and change nothing').conflicts('rehearseInto'))
    .addOption(
      new Option('--wait', 'Also wait until all members have the change').conflicts([
        'dryRun',
        'rehearseInto',
      ]),
    )
    .option(
      '--marathon <url>',
      'Marathon’s address, if it runs the scheduler',
      parserOf(urlKind(['http', 'https'])),
    )
    .option('--replace-service', 'Replace a service of this name that seems to be another cluster’s')
    .optionsGroup('After a lost site:')
    .option('--master <urls>', 'The Mesos masters of a new site', parserOf(OPTIONS.masterUrls.kind))
    .option('--yes', 'With --bootstrap=restore or --rehearse-into: recover without asking');
  const passedOn = [...ONE_START_KEYS, 'rehearseInto' as const]
    .map(optionSpec)
    .map(({ name, kind, about }) => new Option(`--${name}${kind.whenAlone ? '' : ` <${kind.name}>`}`, about));
  for (const option of passedOn) command.addOption(option);
  command.addHelpText('after', HELP).action(async (given: Flags) => {
    const request: StartRequest = {
      config: given.config,
      master: given.master,
      marathon: given.marathon,
      flags: passedOn.flatMap((option) => {
        const value: unknown = command.getOptionValue(option.attributeName());
        return value === undefined ? [] : [`${option.long}=${String(value)}`];
      }),
      isDryRun: given.dryRun === true,
      awaitsRollout: given.wait === true,
      isConfirmed: given.yes === true,
      movesSite: given.master !== undefined,
      replacesOther: given.replaceService === true,
      // A script cannot answer, and its start may be what repairs the archive.
      mayGoOn: async (question) => !process.stdin.isTTY || (await confirm(question, {})),
      parseProxy: (folder, values) => parseProxy(command, folder, values),
    };
    // Otherwise a routine start could approve the loss of writes in an outage that nobody has looked at (rule H3).
    if (
      request.isConfirmed &&
      !request.flags.includes('--bootstrap=restore') &&
      given.rehearseInto === undefined
    )
      command.error(
        forReader(
          sentences`error: --yes needs --bootstrap=restore or --rehearse-into. In an outage, use ${advisedCommand('recover --config', given.config)}.`,
        ),
      );

    const directory = path.resolve(given.config);
    if (proxyFolderOf(directory) !== directory)
      noteCircumstances({ configuration: readConfiguration(given.config) });

    const clock = createSystemClock();
    if (given.rehearseInto === undefined)
      await (await import('../../install/start/start-cluster.ts')).start(request, clock);
    else await (await import('../../install/start/rehearse.ts')).rehearse(request, clock);
  });
}

function parseProxy(command: Command, folder: string, values: Settings): ProxyRoleOptions {
  const file = path.join(folder, PROXY_FILE);
  const proxy = command.createCommand().command('proxy');
  for (const option of proxyOptions()) proxy.addOption(option);
  readRows(proxy, {}, { name: file, content: values });

  const flags = proxy.opts<ProxyFlags>();
  const conflict = conflictIn(flags);
  if (conflict !== null) command.error(`error: the proxy would refuse ${file}: ${conflict}`);
  return roleOptionsOf(flags, {});
}
