import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../base/duration.ts';
import { URL_EXAMPLES } from '../stores/store-kinds.ts';
import { archiveLocationKind } from './archive-options.ts';
import { choiceKind, durationKind, type OptionKind, pathKind, switchKind } from './option-kinds.ts';
import { flag, key, option, variable } from './option-spec.ts';

export function isHttpUrl(location: string): boolean {
  return /^https?:\/\//i.test(location);
}

export const snapshotLocationKind: OptionKind<string> = {
  ...archiveLocationKind,
  accepts: `the path or http(s) URL of a snapshot file, an archive directory, or ${URL_EXAMPLES}`,
  parse: (text) => {
    const value = text.trim();
    if (!isHttpUrl(value)) return archiveLocationKind.parse(value);
    return URL.canParse(value) ? { value } : null;
  },
};

const programKind: OptionKind<string> = {
  ...pathKind,
  accepts: 'the path of a program, or its name in PATH, without arguments',
};

/** The two waits of a scheduler without `--unreachable-timeout`. If that is set, it is the only one (rule H14). */
export const DEFAULT_UNREACHABLE_MS = 20 * MINUTE_MS;
export const DEFAULT_SILENCE_MS = 5 * MINUTE_MS;

export const RECOVERY_OPTIONS = {
  reseedTimeoutMs: option({
    name: 'reseed-timeout',
    group: 'repair',
    kind: durationKind(SECOND_MS, 7 * DAY_MS),
    initial: 240 * SECOND_MS,
    about:
      'Once the quorum is lost, how long to wait for members that do not respond. After this time, frozen ' +
      'members are killed, hosts that are off are given up, and --fence-command may run for unreachable hosts.',
    aliases: [variable('RESEED_TIMEOUT', 'seconds'), key('etcd.reseed-timeout', 'seconds')],
  }),
  autoReseed: option({
    name: 'auto-reseed',
    group: 'repair',
    kind: choiceKind(['false', 'terminal', 'true']),
    initial: 'terminal',
    about:
      'Whether to recover from a lost quorum automatically. `terminal` recovers once the missing members are ' +
      'known to have terminated. `false` always waits for `etcd-mesos recover`. `true` acts as `terminal`.',
    aliases: [
      flag('auto-reseed', 'auto-reseed-2015'),
      variable('AUTO_RESEED', 'auto-reseed-2015'),
      key('etcd.auto-reseed', 'auto-reseed-2015'),
    ],
  }),
  autoReseedMaxLossMs: option({
    name: 'auto-reseed-max-loss',
    group: 'repair',
    kind: durationKind(0, 365 * DAY_MS),
    initial: 10 * SECOND_MS,
    about:
      'An automatic recovery may lose the acknowledged writes of at most this period. Unless that is proven, ' +
      'the scheduler fences no host, and waits for `etcd-mesos recover`.',
  }),
  autoReseedIntervalMs: option({
    name: 'auto-reseed-interval',
    group: 'repair',
    kind: durationKind(0, 365 * DAY_MS),
    initial: 6 * HOUR_MS,
    about: 'Minimum time between two automatic recoveries. It does not limit `etcd-mesos recover`.',
  }),
  prepareTimeoutMs: option({
    name: 'prepare-timeout',
    isHidden: true,
    group: 'repair',
    kind: durationKind(SECOND_MS, 6 * HOUR_MS),
    initial: 30 * SECOND_MS,
    about:
      'How long a recovery waits for more members. After this time, the cluster starts with the members that ' +
      'are ready, and the others join later. It does not wait for a member that no agent can take.',
  }),
  awaitNewAgents: option({
    name: 'await-new-agents',
    group: 'repair',
    kind: switchKind,
    initial: 'false',
    about:
      'Let a recovery wait for --prepare-timeout even if no agent can take the missing members. Use this if ' +
      'lost hosts are replaced within that time.',
  }),
  powerCheckCommand: option({
    name: 'power-check-command',
    group: 'repair',
    kind: programKind,
    whenAbsent: 'nothing proves when a host lost power, so a recovery from dead hosts needs approval',
    about:
      'Program that tells whether an unreachable host has power, and changes nothing. Its arguments are the host name ' +
      'and the agent ID. It must print `on`, `off` or `unknown`, and exit with 0.',
  }),
  fenceCommand: option({
    name: 'fence-command',
    group: 'repair',
    kind: programKind,
    whenAbsent: 'an operator has to confirm that an unreachable host is off',
    about:
      'Program that switches off an unreachable host after the quorum is lost. Its arguments are the host name ' +
      'and the agent ID. It must exit with 0 only if the host is off.',
  }),
  initialSnapshot: option({
    name: 'initial-snapshot',
    group: 'start',
    kind: snapshotLocationKind,
    whenAbsent: 'a new cluster is empty',
    about:
      'Data for a new cluster: a file from `etcdctl snapshot save` or a copy of member/snap/db (plain, gzip, zstd or ' +
      'zip), or another cluster’s archive. An archive in S3 is read with the same S3 settings as --archive. The option is ' +
      'ignored once the cluster exists.',
  }),
  initialSnapshotKeyFile: option({
    name: 'initial-snapshot-key-file',
    group: 'start',
    holds: 'key',
    kind: pathKind,
    whenAbsent: 'that archive is not encrypted',
    about: 'File with the encryption key for the archive that --initial-snapshot names.',
  }),
} as const;
