import { type CommandPart, listParts, readMessage } from '../../base/message.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { Platform, Wanted } from './platform.ts';
import { when } from './steps.ts';

/*
 * Leads a running cluster to TLS. `start` goes as far as no client notices. Only the operator knows every client, so
 * the step that locks out the plain ones is a command of its own.
 */

/** For each minor version of etcd, the first patch that serves both schemes on one port. */
const FIRST_PATCH: Readonly<Record<number, number>> = { 4: 25, 5: 8 };

/** Says why the switch would refuse clients. */
export function switchProblems({ options }: Wanted, { tls, members }: PublishedView): readonly string[] {
  if (options.tls !== 'required' || tls?.wanted !== 'off') return [];

  const tooOld = members
    .flatMap(({ etcdVersion }) => readEtcdVersion(etcdVersion) ?? [])
    .find(({ minor, patch }) => patch < (FIRST_PATCH[minor] ?? 0));
  return when(
    tooOld !== undefined,
    `etcd ${tooOld?.text} may refuse clients during the switch to TLS. Set "tls": "off" until the members run 3.4.25, 3.5.8 or later. See docs/update.md`,
  );
}

function isSwitching({ tls }: PublishedView): boolean {
  return tls?.wanted === 'required' && tls.servesPlain && (tls.isChanging || !tls.servesTls);
}

/** The command without which the switch does not go on, such as the consent to restart a single member. */
function awaitedCommand({ blocked, plans }: PublishedView): readonly string[] | null {
  if (plans.some(({ name, paused }) => name === 'tls' && paused !== undefined))
    return ['plan', 'resume', 'tls'];

  const part = blocked
    .filter(({ code }) => code === 'tls-waits')
    .flatMap((obstacle) => listParts(readMessage(obstacle)))
    .find((one): one is CommandPart => typeof one === 'object' && 'command' in one);
  return part === undefined ? null : [...part.command.split(' '), ...part.values];
}

/** Without all of its members the switch stands still. */
export function isSwitchGoingOn(view: PublishedView): boolean {
  const hasMembers = view.health.state === 'healthy' || view.disruption !== null;
  return isSwitching(view) && awaitedCommand(view) === null && hasMembers;
}

/** What is left of a switch to TLS, with the next command. Empty if there is none. */
export function closingSteps(view: PublishedView, platform: Pick<Platform, 'command'>): readonly string[] {
  if (view.tls?.wanted !== 'required' || !view.tls.servesPlain) return [];
  // That notice names both ways on.
  if (view.tls.notices.some(({ code }) => code === 'tls-option-off')) return [];

  const next = (words: readonly string[]): string => `Next: ${platform.command(...words).typed}`;
  const cost = when(view.size === 1, 'Clients cannot write while the only member restarts.');
  if (isSwitching(view)) {
    const words = awaitedCommand(view) ?? ['plan', 'show', 'tls'];
    return ['The switch to TLS is not complete. Run start again once it is.', ...cost, next(words)];
  }

  const names = new Set(
    view.tls.issued.filter(({ revokedAtMs }) => revokedAtMs === null).map(({ name }) => name),
  );
  return [
    'The members serve TLS, but anyone can still connect without it. The next command locks such clients out.',
    'First give each proxy and each Kubernetes its token, and each other client a certificate. See docs/security.md#switch-a-cluster-to-tls',
    `So far, these have a certificate: ${[...names].join(', ') || 'none'}`,
    ...cost,
    next(['tls', 'close', ...when(view.size === 1, '--force')]),
  ];
}

/** What closing an adopted cluster does not mend. */
export function remainingRisks(
  { adoption, fingerprint, options }: Pick<Wanted, 'adoption' | 'fingerprint' | 'options'>,
  trustedCas: readonly { readonly id: string }[],
): readonly string[] {
  if (adoption === undefined) return [];

  const isPlain = options.archive !== null && options.archiveKeyFile === null;
  return [
    ...when(
      adoption.readableKey === fingerprint,
      'Anyone who reached ZooKeeper could read the order key. Whoever has copied it can still read and destroy the data through the members’ supervisors, despite TLS. See docs/security.md#replace-a-readable-order-key',
    ),
    ...when(
      trustedCas.some(({ id }) => adoption.readableCas.includes(id)),
      'Anyone who reached ZooKeeper could read the CA’s key. Whoever has copied it can still make certificates that etcd accepts. See docs/security.md#replace-the-ca',
    ),
    ...when(
      isPlain && !options.declined.includes('archiveKeyFile'),
      `The backups in ${options.archive} are not encrypted. See docs/backup.md#encrypt-an-archive`,
    ),
    ...when(options.user === 'root', 'The members run as root. See docs/security.md#the-members-user'),
  ];
}
