import type { Command } from 'commander';
import { urlKind } from '../../protocol/options/option-kinds.ts';
import { confirm } from '../common/confirm.ts';
import { configOption } from '../common/directory-defaults.ts';
import { parserOf } from '../common/option-values.ts';

interface Flags {
  readonly config: string;
  readonly marathon?: string;
  readonly yes?: true;
}

const HELP = `
Lists what the uninstalled services of this directory have left on the agents,
and removes it if you agree. It needs SSH, and root or sudo. Under systemd, run it
as root on the scheduler's host.

It leaves backups and their owner, the keys of installed services and of other
clusters, and every file of which the directory has no copy.`;

export function register(command: Command): void {
  command
    .argument('[agents...]', 'SSH addresses. Default: those of deliver, and all that have ever got keys')
    .addOption(configOption('The configuration directory that init wrote').makeOptionMandatory())
    .option(
      '--marathon <url>',
      'Marathon’s address, if it ran the scheduler',
      parserOf(urlKind(['http', 'https'])),
    )
    .option('--yes', 'Remove what is listed without asking')
    .addHelpText('after', HELP)
    .action(async (agents: readonly string[], flags: Flags) => {
      const { removeKeys } = await import('../../install/keys/remove-keys.ts');
      await removeKeys(flags.config, {
        agents,
        marathon: flags.marathon,
        confirm: (question) => confirm(question, flags),
      });
    });
}
