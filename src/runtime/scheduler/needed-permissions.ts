import { userInfo } from 'node:os';
import { isRecord } from '../../mesos/shape.ts';
import type { OptionFile } from '../../protocol/options/option-file.ts';
import { type OptionInputs, resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import {
  agentAcls,
  type DcosGrant,
  dcosGrants,
  type MesosAcls,
  masterAcls,
} from '../../protocol/permissions.ts';
import { readConfigFile } from './config-file.ts';
import { openMasterAccess } from './master-access.ts';

/** The output of `etcd-mesos permissions --json`. */
export interface NeededPermissions {
  readonly principal: string;
  readonly role: string;
  readonly mesos: Assumptions & { readonly master: MesosAcls; readonly agent: MesosAcls };
  readonly dcos: Assumptions & { readonly grants: readonly DcosGrant[] };
}

interface Assumptions {
  readonly user: string;
  /** Explains values that the options leave open, and that may be different where the scheduler runs. */
  readonly notes: readonly string[];
}

const PACKAGE_USER = 'nobody';
/** The scheduler's options are invalid without a master. This address is never contacted. */
const ANY_MASTER = { MESOS_MASTER: '', ETCD_MESOS_MASTER: 'zk://master.invalid:2181/mesos' };

/** Works out the permissions of a scheduler with these options. Rejects if the options are invalid. */
export async function neededPermissions(inputs: Omit<OptionInputs, 'file'>): Promise<NeededPermissions> {
  const { argv, environment } = inputs;
  const file = await readConfigFile(inputs);
  const { options } = resolveOptions({ argv, environment: { ...environment, ...ANY_MASTER }, file });
  // Credentials are read only if they name the principal, because they may exist only on the scheduler's host.
  const principal =
    options.principal ??
    (await openMasterAccess({ ...options, masterCaFile: null }, environment['MESOS_SANDBOX'])).principal;
  const dcos = packageAssumptions(options);
  const mesos = isPackageFile(file) ? dcos : plainAssumptions(options);
  const scope = { ...options, principal, user: mesos.user };
  return {
    principal,
    role: options.role,
    mesos: { ...mesos, master: masterAcls(scope), agent: agentAcls(scope) },
    dcos: { ...dcos, grants: dcosGrants({ ...scope, user: dcos.user }) },
  };
}

/** The DC/OS package groups all its options in sections, such as `service` and `node`. */
function isPackageFile(file: OptionFile | null): boolean {
  return isRecord(file?.content) && Object.values(file.content).every(isRecord);
}

function plainAssumptions({ user }: SchedulerOptions): Assumptions {
  if (user !== null) return { user, notes: [] };
  const { username } = userInfo();
  return {
    user: username,
    notes: [
      `The ACLs assume that the scheduler runs as ${username}, like this command. Otherwise, add --user.`,
    ],
  };
}

function packageAssumptions({ user, frameworkName, groupRole, role }: SchedulerOptions): Assumptions {
  const notes: string[] = [];
  if (user === null)
    notes.push(`The DC/OS package runs as ${PACKAGE_USER} by default. For another user, add --user.`);
  const [, group] = /^\/?([^/]+)\//.exec(frameworkName) ?? [];
  if (group !== undefined && groupRole === null && role !== group) {
    notes.push(`If the Marathon group /${group} enforces its role, add --group-role ${group}.`);
  }
  return { user: user ?? PACKAGE_USER, notes };
}
