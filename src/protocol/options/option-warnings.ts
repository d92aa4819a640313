import { formatDuration, HOUR_MS } from '../../base/duration.ts';
import { isLoopback } from '../../base/http-address.ts';
import { joinMessages, type Message, optionName, sentences } from '../../base/message.ts';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { DEFAULT_CLUSTER_SIZE } from '../identifiers.ts';
import type { SchedulerOptions } from './options.ts';

/** Returns warnings for option values that are valid but dangerous. */
export function warningsOf(options: SchedulerOptions): readonly Message[] {
  const { autoReseed, failoverTimeoutMs, storage, size } = options;
  const warnings: Message[] = [];
  if (autoReseed === 'true') {
    warnings.push(
      sentences`${optionName('--auto-reseed')}=true acts as "terminal": members that are only unreachable may still be serving clients`,
    );
  }
  if (failoverTimeoutMs < HOUR_MS) {
    warnings.push(
      joinMessages([
        sentences`${optionName('--failover-timeout')} is ${formatDuration(failoverTimeoutMs)}: `,
        'Mesos kills all members if no scheduler is connected for this long',
      ]),
    );
  }
  warnings.push(...zooKeeperWarnings(options), ...placementWarnings(options), ...loopbackWarnings(options));
  if (storage === 'sandbox') {
    warnings.push(
      joinMessages([
        sentences`${optionName('--storage')}=sandbox: a member loses its data when its task exits. If a majority of the tasks exit, the cluster `,
        'needs a recovery and may lose data. Use this mode only for tests, or if you are not allowed to reserve resources',
      ]),
    );
  }
  if (size === 1)
    warnings.push(
      sentences`${optionName('--cluster-size')} is 1: the cluster is unavailable if its only member fails`,
    );
  return warnings;
}

/**
 * Warns if members cannot reach the API to read backups. Skips the warning if the master runs on this host, because the
 * agents then probably do too.
 */
function loopbackWarnings(options: SchedulerOptions): readonly Message[] {
  const { listen, masterUrls, archive, initialSnapshot, moveFrom } = options;
  const source = archive ? '--archive' : initialSnapshot ? '--initial-snapshot' : moveFrom && '--move-from';
  const isLocal = (address: string): boolean => {
    const url = URL.parse(address.replace(/,.*/, ''));
    return url !== null && isLoopback(url.hostname);
  };
  const isHidden = isLoopback(listen) && !masterUrls.every(isLocal);
  if (!isHidden || source === null) return [];
  return [
    sentences`${optionName('--listen')} is ${listen}: members on other hosts cannot reach the scheduler, so they cannot restore data from ${optionName(source)}`,
  ];
}

/** Warns about a comma in the ZooKeeper path. Such a path is valid, but the user probably meant to list servers. */
function zooKeeperWarnings({ zkState }: SchedulerOptions): readonly Message[] {
  const { path = '' } = zkState === null ? {} : (parseZooKeeperUrl(zkState) ?? {});
  if (!path.includes(',')) return [];
  return [
    joinMessages([
      sentences`${optionName('--zk-framework-persist')} has the path ${path}, which contains a comma. `,
      'Specify the path only once, after the last server, as in zk://host1:2181,host2:2181/path',
    ]),
  ];
}

function placementWarnings(options: SchedulerOptions): readonly Message[] {
  const misspelled = options.placement
    .map(({ field }) => field)
    .filter((field) => field !== 'hostname' && field.toLowerCase() === 'hostname')
    .map(
      (field) =>
        sentences`${optionName('--placement')} treats "${field}" as an agent attribute; to match the host name, use lower-case "hostname"`,
    );
  return [...sharedHostWarnings(options), ...misspelled];
}

/** Warns if a single host failure could cause a loss of quorum. */
function sharedHostWarnings(options: SchedulerOptions): readonly Message[] {
  const size = options.size ?? DEFAULT_CLUSTER_SIZE;
  const limits = options.placement
    .filter(({ field }) => field === 'hostname')
    .flatMap(({ operator, parameter }) => {
      switch (operator) {
        case 'UNIQUE':
          return [1];
        case 'MAX_PER':
          return [Number(parameter)];
        case 'GROUP_BY':
          return [Math.ceil(size / Number(parameter ?? 1))];
        case 'CLUSTER':
          return [size];
        default:
          return [];
      }
    });
  const mostOnOneHost = Math.min(size, ...limits);
  if (limits.length === 0 || size === 1 || mostOnOneHost <= Math.floor((size - 1) / 2)) return [];
  return [
    joinMessages([
      sentences`${optionName('--placement')} allows ${mostOnOneHost} of ${size} members on one host: if this host fails, the cluster can lose `,
      'quorum',
    ]),
  ];
}
