import { assert } from '../../base/assert.ts';
import { command, joinMessages, option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import type { ClusterUsers } from '../../framework/adoption/cluster-user.ts';
import { readMasterFacts } from '../../framework/adoption/found-seats.ts';
import { refuseOldMesos } from '../../framework/adoption/mesos-version.ts';
import { userOf } from '../../framework/config.ts';
import { readAclText } from '../../local/master/access/acl-text.ts';
import { ACL_OBJECTS, type Action, createAuthorizer } from '../../local/master/access/acls.ts';
import { isAccessDenied } from '../../mesos/errors.ts';
import { accountOf, OWN_USER } from '../../protocol/member-user.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { masterAcls } from '../../protocol/permissions.ts';
import { createHttpTransport } from '../../runtime/http/http-transport.ts';
import { createLogger } from '../../runtime/log/logger.ts';
import { openMasterAccess, operatorClientOf } from '../../runtime/scheduler/master-access.ts';
import { schedulerConfigOf } from '../../runtime/scheduler/scheduler-config.ts';
import { openStateToRead } from '../../runtime/state/scheduler-state.ts';
import { type Judged, judged } from './check-line.ts';

export type SeenMesos = Awaited<ReturnType<typeof readMesos>>;

export const SILENT = createLogger({ level: 'silent' });
/** The check plans tasks, but launches none. */
const NO_ARTIFACT = {
  artifact: { kind: 'uri', uri: '', sha256: '' },
  name: '',
  served: [],
  kept: new Map(),
  privateUris: [],
  warnings: [],
} as const;
const ACL_ADVICE = joinMessages([
  sentences`Add what \`${command('permissions')}\` prints for these options, before any entry that denies it. `,
  'If the master does not authenticate queries, the view_ entries need the principal ANY.',
]);
const ROOTLESS_ADVICE = sentences`If no task may start as root, create a user on the agents, and set ${option('--user')} to its name.`;

export async function readMesos(options: SchedulerOptions, clock: Clock, signal: AbortSignal) {
  const access = await openMasterAccess(options, undefined);
  const state = await openStateToRead(options, SILENT);
  const transport = createHttpTransport({ ca: access.ca });
  try {
    assert(state.masters !== null, 'the scheduler’s options have a master');
    const client = operatorClientOf(access, {
      transport,
      clock,
      masters: state.masters,
    });
    await client.proveCredentials(signal);
    const [master, facts, usage, roles, flags] = await Promise.all([
      client.getMaster(signal),
      readMasterFacts(client, signal),
      client.getUsage(signal),
      client.getRoles(signal),
      client
        .getFlags(signal)
        .catch((error: unknown) => (isAccessDenied(error) ? null : Promise.reject(error))),
    ]);
    const config = schedulerConfigOf(options, NO_ARTIFACT, {
      host: '',
      apiUrl: '',
      principal: access.principal,
    });
    return { config, master, facts, usage, roles, flags };
  } finally {
    await Promise.all([state.close(), transport.close()]);
  }
}

export function judgeMaster({ master: { version, hostname } }: SeenMesos): readonly Judged[] {
  refuseOldMesos(version);
  return [judged('passed', `Mesos ${version} leads on ${hostname}, and admits our requests`)];
}

/** Mesos cannot be asked whether it would allow a call. So its ACLs are read, and applied as it would apply them. */
export function judgePermissions({ config, flags }: SeenMesos, users: ClusterUsers): readonly Judged[] {
  const { principal = '', role, preReservedRole } = config.framework;
  const wanted = userOf(users, users, config.framework);
  const user = accountOf(wanted);
  if (flags === null)
    return [
      judged('failed', `${principal} lacks view_flags, so its other permissions are unknown`, ACL_ADVICE),
    ];
  const acls = flags['authorizers'] === 'local' ? readAclText(flags['acls'] ?? '') : null;
  if (acls === null)
    return [judged('unknown', `the rules of the authorizer ${flags['authorizers']} cannot be read`)];
  const authorize = createAuthorizer(acls);
  // Without this flag, the master ignores the credentials of a query.
  const viewer = flags['authenticate_http_readwrite'] === 'true' ? principal : null;
  const needed = masterAcls({ principal, role, user, preReservedRole, storage: config.storage.kind });
  const denied = (Object.keys(needed) as Action[]).flatMap((action) =>
    (needed[action]?.[0]?.[ACL_OBJECTS[action]]?.values ?? [])
      .filter((object) => !authorize(action, action.startsWith('view_') ? viewer : principal, [object]))
      .map((object) => `${action} for ${object}`),
  );
  if (flags['roles']?.split(',').includes(role) === false)
    denied.push(`the role ${role} in the master’s flag roles`);
  if (user === 'root' && flags['root_submissions'] === 'false')
    denied.push('the master’s flag root_submissions');

  const isOwn = wanted === OWN_USER;
  const advice = isOwn ? joinMessages([ACL_ADVICE, ROOTLESS_ADVICE], ' ') : ACL_ADVICE;
  const agents = isOwn
    ? `let ${principal} start tasks as root, from which members take their own user ID`
    : `have the user ${user} (--user), and let ${principal} run its tasks`;
  return [
    denied.length > 0
      ? judged('failed', `${principal} lacks ${denied.join(', ')}`, advice)
      : judged('passed', `the master’s ACLs allow ${principal} all that it needs in the role ${role}`),
    judged('unknown', `whether the agents ${agents}`),
  ];
}
