import { script } from '@bomb.sh/tab';
import { Argument, type Command } from 'commander';

const PROGRAM = 'etcd-mesos';

const HELP = `
Add one of these lines to ~/.bashrc, ~/.zshrc or ~/.config/fish/config.fish:
  source <(etcd-mesos completion bash)
  source <(etcd-mesos completion zsh)
  source (etcd-mesos completion fish | psub)

bash needs its package bash-completion, and zsh needs compinit.`;

export function register(command: Command): void {
  command
    .addArgument(new Argument('<shell>', 'Your shell').choices(['bash', 'zsh', 'fish']))
    .addHelpText('after', HELP)
    .action((shell: string) => {
      script(shell, PROGRAM, PROGRAM);
      // Without this, the library's script would never complete the name of a file.
      if (shell === 'bash') process.stdout.write(`compopt -o default ${PROGRAM}\n`);
    });
}
