import type { Command } from 'commander';
import { configOption } from '../common/directory-defaults.ts';

const HELP = `
Copies the keys to the agents over SSH, as root or with sudo, and creates the
users that own them. On DC/OS Enterprise, it fills the secret store. It includes
the keys of Kubernetes, if npm run package has prepared them. Only four agents get
the keys of a new scheduler. Run it again after you add or retire an agent, or
change a file in the directory.`;

export function register(command: Command): void {
  command
    .argument(
      '[agents...]',
      'SSH addresses. Default: the variable AGENTS, or else the private agents of DC/OS',
    )
    .addOption(configOption('The configuration directory that init wrote').makeOptionMandatory())
    .addHelpText('after', HELP)
    .action(async (agents: readonly string[], { config }: { readonly config: string }) => {
      const { deliverKeys } = await import('../../install/keys/deliver.ts');
      await deliverKeys(config, { agents });
    });
}
