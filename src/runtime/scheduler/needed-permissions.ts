import { accountOf, OWN_USER } from '../../protocol/member-user.ts';
import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { OptionsError, resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import {
  ACCOUNT_IN_SECRET_STORE,
  packagePermissionOptions,
} from '../../protocol/package-permission-options.ts';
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
  /**
   * Explains which values were guessed because no option sets them. A guess may be wrong on the scheduler's machine.
   */
  readonly notes: readonly string[];
}

/** A placeholder, because the scheduler's options are invalid without a master. This address is never contacted. */
const ANY_MASTER = { MESOS_MASTER: '', ETCD_MESOS_MASTER: 'zk://master.invalid:2181/mesos' };

/** Returns the permissions that a scheduler with these options needs. Rejects if the options are invalid. */
export async function neededPermissions(inputs: Omit<OptionInputs, 'file'>): Promise<NeededPermissions> {
  const { argv, environment } = inputs;
  const file = await readConfigFile(inputs);
  const ofPackage = file === null ? null : packagePermissionOptions(file);
  const { options } = resolveOptions({
    argv,
    environment: { ...environment, ...ANY_MASTER },
    file: ofPackage ?? file,
  });
  // The credential files may not exist on this machine, so read them only if `--principal` is not set.
  const principal = options.principal ?? (await accountName(options, environment['MESOS_SANDBOX']));
  const dcos = packageAssumptions(options);
  const mesos = ofPackage === null ? plainAssumptions(options) : dcos;
  const scope = { ...options, principal, user: mesos.user };
  return {
    principal,
    role: options.role,
    mesos: { ...mesos, master: masterAcls(scope), agent: agentAcls(scope) },
    dcos: { ...dcos, grants: dcosGrants({ ...scope, user: dcos.user }) },
  };
}

async function accountName(options: SchedulerOptions, sandbox: string | undefined): Promise<string> {
  if (options.serviceAccount === ACCOUNT_IN_SECRET_STORE) {
    throw new OptionsError([
      {
        code: 'missing',
        where: 'service.service_account',
        message:
          'the name of the service account is unknown, because only service.service_account_secret is set',
        hint: 'Add service.service_account to the options file, or use --principal <account>.',
      },
    ]);
  }
  return (await openMasterAccess({ ...options, masterCaFile: null }, sandbox)).principal;
}

function plainAssumptions({ user }: SchedulerOptions): Assumptions {
  const note =
    'This assumes members with a user ID of their own, which start as root. For another user, add --user.';
  return { user: accountOf(user ?? OWN_USER), notes: user === null ? [note] : [] };
}

function packageAssumptions(options: SchedulerOptions): Assumptions {
  const { frameworkName, groupRole, role } = options;
  const plain = plainAssumptions(options);

  const [, group] = /^\/?([^/]+)\//.exec(frameworkName) ?? [];
  if (group === undefined || groupRole !== null || role === group) return plain;

  const note = `If the Marathon group /${group} enforces its role, add --group-role ${group}.`;
  return { ...plain, notes: [...plain.notes, note] };
}
