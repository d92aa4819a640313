import { type Command, CommanderError } from 'commander';
import { hideCredentials } from '../base/hide-credentials.ts';
import { printable } from '../base/printable-text.ts';
import { wantDetails } from '../runtime/log/details.ts';
import { markAsError } from '../runtime/log/journal.ts';
import { keepNewSpaceSmall } from '../runtime/machine/new-space.ts';
import { addCommands } from './add-commands.ts';
import { COMMANDS, DCOS_COMMANDS, findEntry } from './commands.ts';
import { knownCircumstances, noteCircumstances } from './common/advised-options.ts';
import { applyDirectory, hasTypedConnection } from './common/directory-defaults.ts';
import { pathOf } from './common/directory-uses.ts';
import { warnOfRepetitions } from './common/repeated-options.ts';
import { fail, surviveLostOutput } from './fatal-errors.ts';
import { describePages } from './help/manual-pages.ts';
import { VERSION_LINE } from './help/version.ts';
import { WrappedCommand } from './help/wrapped-help.ts';
import { normalizeBooleanFlags } from './switches.ts';

/** `dcos/launcher.sh` passes this as the first argument. */
const AS_DCOS_SUBCOMMAND = '--as-dcos-subcommand';

const USES = `Runs an etcd cluster on Apache Mesos or DC/OS. Begin with
  etcd-mesos init --help
Backs up any etcd, such as that of kubeadm or K3s, and undoes deletions in it. That needs no Mesos. Begin with
  etcd-mesos backup follow --help`;

process.on('uncaughtException', (error) => void fail(error));
await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<void> {
  // The scripts of `completion` ask in this way.
  if (args[0] === 'complete' && args[1] === '--')
    return await (await import('./help/complete.ts')).printCompletions(args.slice(2));

  const isDcos = args[0] === AS_DCOS_SUBCOMMAND;
  const words = isDcos ? args.slice(1) : args;
  const entries = isDcos ? DCOS_COMMANDS : COMMANDS;
  const program = new WrappedCommand('etcd-mesos')
    .description(USES)
    .version(VERSION_LINE, '-V, --version', 'Show the version')
    .helpOption('-h, --help', 'Show this help')
    .helpCommand('help [command]', 'Show help for a command')
    .addHelpText('after', '\nTo bring back deleted keys or Kubernetes objects, see backup undo --help.')
    .addHelpText('afterAll', ({ command }) => describePages(command))
    .exitOverride()
    .hook('preAction', (_, command) => wantDetails(command.getOptionValue('verbose') === true))
    .hook('preAction', (_, command) => applyDirectory(command))
    .hook('preAction', (_, command) =>
      noteCircumstances({
        location: command.opts(),
        sourceOf: (option) => command.getOptionValueSource(option),
        directory: directoryOf(command),
      }),
    )
    // Replace control characters, because error messages echo user input.
    .configureOutput({
      outputError: (text, write) => write(withoutPasswords(text, words)),
      writeErr: (text) => void process.stderr.write(markAsError(text.split('\n').map(printable).join('\n'))),
    });
  const typed = words.find(
    (word, at) => !word.startsWith('-') && word !== 'help' && words[at - 1] !== '--name',
  );
  if (typed === 'undo') program.showHelpAfterError('(Did you mean backup undo?)');
  const isFollower = typed === 'backup' && words[1] === 'follow';
  // Each of two mounts that hang can block three of Node's file threads. This counts only before the first file access.
  if (typed === 'scheduler' || isFollower) process.env['UV_THREADPOOL_SIZE'] ??= '10';
  if (isDcos) (await import('./dcos/subcommand.ts')).becomeSubcommand(program, entries, typed);
  const loaded = await addCommands(program, entries, typed);
  warnOfRepetitions(program);
  const isService = findEntry(entries, typed)?.isService === true;
  surviveLostOutput(isService || isFollower);
  // Making this call here would slow down a service's startup. Services that need the call make it later.
  if (!isService) keepNewSpaceSmall();
  try {
    await program.parseAsync(normalizeBooleanFlags(loaded?.normalize?.(words) ?? words, program), {
      from: 'user',
    });
  } catch (error) {
    // Commander has already printed its error message or help text. After help, the error's exit code is 0.
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : 2;
    else await fail(error);
  }
}

/** A command that only opens the archive can still advise one that needs the scheduler, as `backup log` does. */
function directoryOf(command: Command): string | undefined {
  const isTaken = (name: string): boolean => command.getOptionValueSource(name) === 'config';
  const { config, scheduler, tokenFile, archive } = command.opts<Partial<Record<string, string>>>();
  const mayNeedScheduler = /^backup (list|show|log|get|diff)$/.test(pathOf(command));
  const opensOnlyArchive =
    archive !== undefined && (mayNeedScheduler ? !hasTypedConnection(command) : scheduler === undefined);
  const needsNoToken = knownCircumstances().isFollower === true && tokenFile === undefined;
  const isFromThere = opensOnlyArchive
    ? ['archive', 'keyFile'].some(isTaken)
    : isTaken('scheduler') && (isTaken('tokenFile') || needsNoToken);
  return isFromThere ? config : undefined;
}

/** Commander's errors repeat what was typed, such as an address with a login. An unknown option may hold anything. */
function withoutPasswords(error: string, words: readonly string[]): string {
  let text = error;
  for (const word of words) {
    const withoutValue = word.replace(/^(-[\w-]+[=:]).+/s, '$1…');
    text = text.replace(`unknown option '${word}'`, () => `unknown option '${withoutValue}'`);

    const value = word.replace(/^--?[\w-]+=/, '');
    text = text.replaceAll(value, () => hideCredentials(value));
  }
  return text;
}
