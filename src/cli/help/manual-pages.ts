import type { Command } from 'commander';
import { packagedFile } from '../../runtime/machine/installation.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { pathOf } from '../common/directory-uses.ts';

/** A row also holds for the subcommands that have none of their own. There are no anchors, so each names a file. */
const PAGES: Readonly<Record<string, readonly string[]>> = {
  init: ['docs/install.md'],
  start: ['docs/start.md'],
  deliver: ['docs/keys.md'],
  'remove-keys': ['docs/uninstall.md'],
  check: ['docs/configure.md'],
  permissions: ['docs/authentication.md'],
  'move-in': ['docs/migrate.md'],
  uninstall: ['docs/uninstall.md'],
  describe: ['docs/dcos.md'],
  status: ['docs/operate.md', 'docs/troubleshoot.md'],
  endpoints: ['docs/clients.md'],
  debug: ['docs/placement.md'],
  diagnostics: ['docs/monitoring.md'],
  member: ['docs/operate.md'],
  leader: ['docs/operate.md'],
  update: ['docs/update.md'],
  plan: ['docs/update.md'],
  scale: ['docs/scale.md'],
  space: ['docs/space.md'],
  defragment: ['docs/space.md'],
  alarm: ['docs/space.md'],
  tls: ['docs/security.md'],
  backup: ['docs/backup.md'],
  'backup follow': ['docs/any-etcd.md'],
  'backup log': ['docs/undo.md'],
  'backup get': ['docs/undo.md'],
  'backup diff': ['docs/undo.md'],
  'backup undo': ['docs/undo.md'],
  restore: ['docs/backup.md', 'docs/any-etcd.md'],
  recover: ['docs/lost-quorum.md', 'docs/recovery.md'],
  recovery: ['docs/recovery.md'],
  drill: ['docs/drills.md'],
  scheduler: ['docs/configure.md', 'docs/reference/options.md'],
  proxy: ['docs/proxy.md'],
  'run-member': ['docs/reference/members.md'],
  'control-plane': ['docs/reference/kubernetes-scripts.md'],
  local: ['docs/try.md'],
  version: ['docs/upgrade.md'],
  completion: ['docs/operate.md'],
};

export function listPages(command: Command): readonly string[] {
  const { parent } = command;
  if (parent === null)
    return dcosMode() === null ? ['docs/any-etcd.md', 'docs/install.md'] : ['docs/dcos.md'];

  const isSubcommand = parent.parent !== null;
  return PAGES[pathOf(command)] ?? (isSubcommand ? listPages(parent) : []);
}

/** The last lines of a command's help. */
export function describePages(command: Command): string {
  const files = listPages(command).map((page) => packagedFile(page) ?? page);
  return `\nIn the manual:\n  ${files.join('\n  ')}`;
}
