import type { Command } from 'commander';

/** A module that declares the options, arguments and action of one command. */
export interface CommandModule {
  register(command: Command): void;
  /** Rewrites the command line before it is parsed. */
  normalize?(words: readonly string[]): readonly string[];
}

/** A top-level command. Each command's code is loaded on demand, so that `run-member` starts quickly. */
export interface CommandEntry {
  readonly name: string;
  readonly alias?: string;
  /** One line for `etcd-mesos --help`. */
  readonly summary: string;
  /** Marks a long-running command that logs to stdout. Such a command survives a failure to write a log line. */
  readonly isService?: true;
  /** Marks a command that only our own programs run. The help and the manual leave it out. */
  readonly isInternal?: true;
  readonly load: () => Promise<CommandModule>;
}

/** The headings of `--help`. Any other command is for daily operation. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Set up on Mesos:': [
    'init',
    'deliver',
    'start',
    'check',
    'permissions',
    'move-in',
    'uninstall',
    'remove-keys',
  ],
  'Inspect:': ['describe', 'status', 'endpoints', 'space', 'debug', 'diagnostics'],
  'Back up and recover:': ['backup', 'restore', 'recover', 'recovery', 'drill'],
  'Run a process:': ['scheduler', 'proxy', 'run-member', 'control-plane', 'local'],
  'This program:': ['version', 'completion'],
};

export function findEntry(
  entries: readonly CommandEntry[],
  word: string | undefined,
): CommandEntry | undefined {
  return word === undefined ? undefined : entries.find(({ name, alias }) => word === name || word === alias);
}

export const groupOf = (name: string): string =>
  Object.entries(GROUPS).find(([, names]) => names.includes(name))?.[0] ?? 'Operate:';

/** All commands, in the order in which `etcd-mesos --help` lists them. */
export const COMMANDS: readonly CommandEntry[] = [
  {
    name: 'init',
    summary: 'Write the configuration directory of a new cluster: options, keys and tokens',
    load: () => import('./setup/init.ts'),
  },
  {
    name: 'deliver',
    summary: 'Copy the keys of a configuration directory to the agents, or into the secret store',
    load: () => import('./setup/deliver.ts'),
  },
  {
    name: 'start',
    summary: 'Start a cluster from its configuration directory, or apply changes to it',
    load: () => import('./setup/start.ts'),
  },
  {
    name: 'check',
    summary: 'Test the scheduler’s options against Mesos, the backup locations and etcd',
    load: () => import('./check.ts'),
  },
  {
    name: 'permissions',
    summary: 'Print the Mesos ACLs and DC/OS grants that the scheduler needs',
    load: () => import('./permissions.ts'),
  },
  {
    name: 'move-in',
    summary: 'Take over the data and the clients of a running etcd, with a short pause',
    load: () => import('./recovery/move-in.ts'),
  },
  {
    name: 'status',
    summary: 'Show cluster health, members and operations in progress',
    load: () => import('./status/status.ts'),
  },
  {
    name: 'endpoints',
    summary: 'Print the client and peer URLs of the members',
    load: () => import('./status/endpoints.ts'),
  },
  {
    name: 'member',
    // DC/OS' services have this command.
    alias: 'pod',
    summary: 'List, restart, replace, pause or resume members',
    load: () => import('./operations/member.ts'),
  },
  {
    name: 'leader',
    summary: 'Transfer leadership to another member',
    load: () => import('./operations/leader.ts'),
  },
  {
    name: 'debug',
    summary: 'Show why the scheduler rejects offers',
    load: () => import('./status/debug.ts'),
  },
  {
    name: 'diagnostics',
    summary: 'Write one file for a bug report, without secrets, keys or values',
    load: () => import('./status/diagnostics.ts'),
  },
  {
    name: 'update',
    summary: 'Roll out changed options or a different etcd version, one member at a time',
    load: () => import('./operations/update.ts'),
  },
  {
    name: 'plan',
    summary: 'Show, pause, resume or retry multi-step plans',
    load: () => import('./operations/plan.ts'),
  },
  {
    name: 'scale',
    summary: 'Change the number of members',
    load: () => import('./operations/scale.ts'),
  },
  {
    name: 'space',
    summary: 'Show database sizes and the largest key prefixes',
    load: () => import('./status/space.ts'),
  },
  {
    name: 'defragment',
    summary: 'Reclaim free space in the databases, one member at a time',
    load: () => import('./operations/defragment.ts'),
  },
  {
    name: 'alarm',
    summary: 'List or disarm etcd alarms',
    load: () => import('./operations/alarm.ts'),
  },
  {
    name: 'tls',
    summary: 'Issue and revoke certificates, replace the CA, or finish a switch to TLS',
    load: () => import('./tls/tls.ts'),
  },
  {
    name: 'backup',
    summary: 'Take, list or verify backups, search them, or undo a deletion',
    load: () => import('./backup/backup.ts'),
  },
  {
    name: 'restore',
    summary: 'Restore a revision or a point in time from the archive',
    load: () => import('./backup/restore.ts'),
  },
  {
    name: 'recover',
    summary: 'Show what a recovery from a lost quorum keeps, and approve it',
    load: () => import('./recovery/recover.ts'),
  },
  {
    name: 'recovery',
    summary: 'Show the reports of past recoveries, or discard an old disk',
    load: () => import('./recovery/recovery.ts'),
  },
  {
    name: 'drill',
    summary: 'Break a drill cluster or the running cluster on purpose, and report how it heals',
    load: () => import('./drill/drill.ts'),
  },
  {
    name: 'uninstall',
    summary: 'Uninstall the cluster and destroy its data, or cancel an uninstall',
    load: () => import('./operations/uninstall.ts'),
  },
  {
    name: 'remove-keys',
    summary: 'Remove the keys and users that uninstalled services have left on the hosts',
    load: () => import('./setup/remove-keys.ts'),
  },
  {
    name: 'scheduler',
    summary: 'Run the scheduler, which launches and repairs the cluster',
    isService: true,
    load: () => import('./scheduler.ts'),
  },
  {
    name: 'proxy',
    summary: 'Give Kubernetes and other etcd clients one address that follows the cluster',
    isService: true,
    load: () => import('./proxy/proxy.ts'),
  },
  {
    name: 'run-member',
    summary: 'Supervise one etcd process; the scheduler starts this in a Mesos task',
    isService: true,
    isInternal: true,
    load: () => import('./run-member.ts'),
  },
  {
    name: 'control-plane',
    summary: 'Claim a prefix, or keep the first node; the package kubernetes runs this in its task',
    isService: true,
    isInternal: true,
    load: () => import('./control-plane.ts'),
  },
  {
    name: 'local',
    summary: 'Run a test cluster with its own Mesos on this machine',
    isService: true,
    load: () => import('./local/local.ts'),
  },
  {
    name: 'version',
    summary: 'Show the version',
    load: () => import('./help/version.ts'),
  },
  {
    name: 'completion',
    summary: 'Print the script that completes these commands in bash, zsh or fish',
    load: () => import('./help/completion-script.ts'),
  },
];

const NOT_ON_DCOS = ['init', 'deliver', 'start', 'remove-keys', 'completion'];

/** The commands of `dcos etcd`. */
export const DCOS_COMMANDS: readonly CommandEntry[] = [
  {
    name: 'describe',
    summary: 'Print the service’s package options, including the defaults',
    load: () => import('./dcos/describe.ts'),
  },
  ...COMMANDS.filter(({ name, isService }) => isService !== true && !NOT_ON_DCOS.includes(name)),
];
