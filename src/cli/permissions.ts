import { type Command, Option } from 'commander';
import { printable, printableJson } from '../base/printable-text.ts';
import { quote } from '../base/shell-quote.ts';
import type { MesosAcls } from '../protocol/permissions.ts';
import type { NeededPermissions } from '../runtime/scheduler/needed-permissions.ts';
import { prettyJson, printLine } from './common/output.ts';

const FORMATS = ['master-acls', 'agent-acls', 'dcos'] as const;

interface PermissionFlags {
  readonly format?: (typeof FORMATS)[number];
  readonly json?: true;
}

const HELP = `
Takes the scheduler's options from flags, the environment and --config, which may
also be an options file of the DC/OS package. Nothing is contacted, so --master
is not needed. The result depends on --framework-name, --principal,
--service-account-file, --role, --pre-reserved-role, --group-role, --user and
--storage.

Examples:
  etcd-mesos permissions --user etcd --format master-acls
  etcd-mesos permissions --config options.json --format dcos`;

export function register(command: Command): void {
  command
    .usage('[options] [scheduler options]')
    .addOption(
      new Option(
        '--format <format>',
        'Print only one set of ACLs as JSON, or only the DC/OS commands',
      ).choices(FORMATS),
    )
    .addOption(new Option('--json', 'Print everything as JSON').conflicts('format'))
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', HELP)
    .action(async ({ format, json }: PermissionFlags) => {
      const { neededPermissions } = await import('../runtime/scheduler/needed-permissions.ts');
      const needed = await neededPermissions({ argv: command.args, environment: process.env });
      if (json === true) {
        process.stdout.write(`${prettyJson(needed)}\n`);
        return;
      }
      const { lines, notes } = outputOf(needed, format);
      for (const line of lines) printLine(line);
      for (const note of notes) process.stderr.write(`Note: ${printable(note)}\n`);
    });
}

function outputOf(
  needed: NeededPermissions,
  format: PermissionFlags['format'],
): { readonly lines: readonly string[]; readonly notes: readonly string[] } {
  const { mesos, dcos } = needed;
  if (format === 'master-acls') return { lines: aclLines(mesos.master), notes: mesos.notes };
  if (format === 'agent-acls') return { lines: aclLines(mesos.agent), notes: mesos.notes };
  if (format === 'dcos') return { lines: grantCommands(needed), notes: dcos.notes };
  const lines = [
    '# Mesos masters: add these entries to --acls, before any entries that deny access.',
    ...aclLines(mesos.master),
    '',
    '# Mesos agents: add this entry if the agents have --acls.',
    ...aclLines(mesos.agent),
    '',
    '# DC/OS in strict mode: run these commands instead.',
    ...grantCommands(needed),
  ];
  return { lines, notes: [...new Set([...mesos.notes, ...dcos.notes])] };
}

/** Formats JSON with one line for each action, which is easier to merge into an existing file. */
function aclLines(acls: MesosAcls): readonly string[] {
  const actions = Object.entries(acls).map(
    ([action, entries]) => `  "${action}": ${JSON.stringify(entries)}`,
  );
  return printableJson(`{\n${actions.join(',\n')}\n}`).split('\n');
}

function grantCommands({ principal, dcos }: NeededPermissions): readonly string[] {
  // Without `--`, an account name that starts with a dash would be parsed as an option.
  const account = `${principal.startsWith('-') ? '-- ' : ''}${quote(principal)}`;
  return dcos.grants.map(
    ({ resource, action }) => `dcos security org users grant ${account} ${quote(resource)} ${action}`,
  );
}
