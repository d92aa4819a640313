import { excerpt } from '../../base/printable-text.ts';
import { contradiction, type OptionProblem } from './option-reading.ts';

/** The package's default path in ZooKeeper. */
export const PACKAGE_ZK_PATH = '/etcd-mesos';
/** In this variable, the package's app names the default path of earlier releases. */
export const FORMER_PATH_VARIABLE = 'FORMER_ZK_PATH';
/**
 * In this variable, `start` names the order key that a scheduler's options were written for. It lacks our prefix,
 * because earlier releases refuse an unknown variable that has it.
 */
export const FINGERPRINT_VARIABLE = 'ORDER_KEY_FINGERPRINT';

export const isPackageApp = (environment: Readonly<Record<string, string | undefined>>): boolean =>
  environment['MARATHON_APP_LABEL_DCOS_PACKAGE_NAME'] === 'etcd';

/** What a scheduler knows about how it was installed. */
export interface Installation {
  packaged?: boolean | undefined;
  hasDirectory?: boolean | undefined;
  isMarathonApp?: boolean | undefined;
}

export function readInstallation(environment: Readonly<Record<string, string | undefined>>): Installation {
  const installation: Installation = {};
  if (isPackageApp(environment)) installation.packaged = true;
  else if (environment['MARATHON_APP_ID']) installation.isMarathonApp = true;
  if (environment[FINGERPRINT_VARIABLE]) installation.hasDirectory = true;
  return installation;
}

/** What DC/OS has done to the scheduler's app. The scheduler needs it to tell a new install from a relaunch. */
export interface Deployment {
  /** When Marathon got this version of the package's app. A relaunch of its task keeps the version. */
  readonly atMs: number | null;
  /** Whether DC/OS removes the app once the cluster is uninstalled. */
  readonly isBeingRemoved: boolean;
}

export function readDeployment(environment: Readonly<Record<string, string | undefined>>): Deployment {
  const atMs = Date.parse(environment['MARATHON_APP_VERSION'] ?? '');
  return {
    atMs: isPackageApp(environment) && !Number.isNaN(atMs) ? atMs : null,
    isBeingRemoved: environment['SDK_UNINSTALL'] === 'true',
  };
}

/**
 * Checks that the DC/OS package's Marathon app has the same name as its service. `dcos package install --app-id`
 * renames only the app. Two apps with the same service name would then share one cluster, and uninstalling either would
 * destroy that cluster.
 */
export function packageAppProblems(
  environment: Readonly<Record<string, string | undefined>>,
): readonly OptionProblem[] {
  if (!isPackageApp(environment)) return [];
  const { MARATHON_APP_ID: appId, ETCD_MESOS_FRAMEWORK_NAME: service } = environment;
  if (!appId || !service || appId === service || appId === `/${service}`) return [];
  const app = excerpt(appId);
  return [
    contradiction(
      'MARATHON_APP_ID',
      `the Marathon app is ${app}, but service.name is "${excerpt(service)}", which may belong to another installation`,
      `Set service.name to "${app}" and update the app. If you installed it with --app-id by mistake, ` +
        `remove it with dcos marathon app remove --force ${app}.`,
    ),
  ];
}
