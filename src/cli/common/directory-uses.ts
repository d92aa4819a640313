import type { Command, Option } from 'commander';

/** What a command takes from a cluster's directory. None of these is a confirmation (rule H3). */
export type DirectoryPart =
  /** The scheduler's address, the admin token, and etcd's root password. */
  | 'connection'
  /** The archive's location. The key and credentials of the named location, if it is one of the cluster's own. */
  | 'archive'
  /** Like `archive`. If this machine cannot read it, also the `connection`, so that the scheduler reads it. */
  | 'backups'
  /** Like `archive`, if there is one. ETCD_MESOS_ARCHIVE counts only where no scheduler names the archive. */
  | 'drill-archive'
  /** The key and credentials of each of the two arguments, if it is one of the cluster's own locations. */
  | 'two-locations'
  /** A follower's address and token. */
  | 'follower'
  /** The certificate and user of a follower or of the environment, if the typed endpoints are theirs. */
  | 'etcd-access'
  /** That there is no scheduler to ask. */
  | 'no-scheduler'
  /** The options in proxy.json. */
  | 'proxy'
  /** All options of the scheduler, which may also be in a file. */
  | 'options';

export type DirectoryUse =
  | readonly DirectoryPart[]
  | ((command: Command) => readonly DirectoryPart[])
  /** The command parses the scheduler's options, and `--config` is one of them. */
  | 'as-scheduler'
  /** The command works on the directory itself, and declares `--config`. */
  | 'whole'
  /** The command has no `--config`, because no directory describes what it runs. */
  | 'none';

const unlessDirect: DirectoryUse = (command) => [command.getOptionValue('direct') ? 'options' : 'connection'];
const unlessArchiveIsTyped: DirectoryUse = (command) => [
  command.getOptionValueSource('archive') === 'cli' ? 'archive' : 'connection',
];
const unlessSnapshot = (command: Command): readonly DirectoryPart[] =>
  command.getOptionValue('snapshot') ? [] : [command.getOptionValue('endpoints') ? 'archive' : 'backups'];

/** A row also holds for the subcommands that have none of their own. */
export const DIRECTORY_USES: Readonly<Record<string, DirectoryUse>> = {
  init: 'whole',
  deliver: 'whole',
  start: 'whole',
  'remove-keys': 'whole',
  check: 'as-scheduler',
  permissions: 'as-scheduler',
  scheduler: 'as-scheduler',
  status: unlessDirect,
  diagnostics: unlessDirect,
  alarm: ['connection'],
  debug: ['connection'],
  defragment: ['connection'],
  endpoints: ['connection'],
  leader: ['connection'],
  member: ['connection'],
  'move-in': ['connection'],
  plan: ['connection'],
  recover: ['connection'],
  scale: ['connection'],
  space: ['connection'],
  tls: ['connection'],
  uninstall: ['connection'],
  update: ['connection'],
  backup: ['archive'],
  'backup follow': 'whole',
  'backup now': ['connection'],
  'backup status': ['connection'],
  'backup list': ['backups'],
  'backup show': ['backups'],
  'backup log': ['backups'],
  'backup diff': ['backups'],
  'backup get': unlessSnapshot,
  'backup undo': (command) => [
    'etcd-access',
    ...(command.getOptionValue('endpoints') ? [] : (['connection'] as const)),
    ...unlessSnapshot(command),
  ],
  'backup copy': ['two-locations'],
  restore: (command) => [command.getOptionValue('intoCluster') ? 'connection' : 'backups'],
  recovery: unlessArchiveIsTyped,
  'recovery get': [],
  drill: ['connection'],
  'drill list': [],
  'drill run': (command) =>
    command.getOptionValue('scheduler') === false ? ['drill-archive'] : ['connection', 'drill-archive'],
  proxy: ['proxy'],
  describe: [],
  local: 'none',
  'run-member': 'none',
  'control-plane': 'none',
  version: 'none',
  completion: 'none',
};

/** Fits the parts to a follower's directory. A command that keeps `connection` says that it needs a scheduler. */
export function partsForFollower(
  command: Command,
  parts: readonly DirectoryPart[],
): readonly DirectoryPart[] {
  const path = pathOf(command);
  if (path === 'backup now' || path === 'backup status') return ['follower'];
  if (path === 'drill run' && !command.getOptionValue('live')) return ['no-scheduler', 'drill-archive'];

  return parts.map((part) => (part === 'backups' ? 'archive' : part));
}

/** Returns the words after `etcd-mesos`, such as `backup list`. */
export function pathOf(command: Command): string {
  return command.parent === null ? '' : `${pathOf(command.parent)} ${command.name()}`.trim();
}

export function optionOf(command: Command, name: string): Option | undefined {
  return command.options.find((option) => option.attributeName() === name);
}

export function useOf(command: Command): DirectoryUse {
  return DIRECTORY_USES[pathOf(command)] ?? (command.parent === null ? 'none' : useOf(command.parent));
}
