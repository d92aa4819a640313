import { formatDuration } from '../../base/duration.ts';
import { joinMessages, optionName, sentences } from '../../base/message.ts';
import { isZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { archiveRules } from './archive-rules.ts';
import { diskAndMemoryRules } from './disk-and-memory.ts';
import { ETCD_SETTINGS } from './etcd-tuning.ts';
import { groupRoleOf } from './option-defaults.ts';
import { isConfig } from './option-flags.ts';
import { findOption } from './option-names.ts';
import { contradiction, type OptionProblem, type Rule } from './option-reading.ts';
import type { GivenOptions, SchedulerOptions } from './options.ts';
import { DEFAULT_UNREACHABLE_MS } from './recovery-options.ts';

export function validateOptions(given: GivenOptions, options: SchedulerOptions): readonly OptionProblem[] {
  const ofCluster = [
    ...roleRules(given),
    ...etcdRules(options),
    ...diskAndMemoryRules(options),
    ...portRules(options),
    ...timeoutRules(options),
    ...artifactRules(options),
    ...uninstallRules(options),
  ];
  return [...validateAccess(given, options), ...contradictionsOf(ofCluster)];
}

/** Checks only the options that lead to Mesos and the backups. */
export function validateAccess(given: GivenOptions, options: SchedulerOptions): readonly OptionProblem[] {
  return [
    ...masterProblems(given),
    ...contradictionsOf([...credentialRules(options), ...archiveRules(given)]),
  ];
}

function contradictionsOf(rules: readonly Rule[]): readonly OptionProblem[] {
  return rules.filter(([isBroken]) => isBroken).map(([, ...texts]) => contradiction(...texts));
}

function masterProblems({ masterUrls }: GivenOptions): readonly OptionProblem[] {
  if (masterUrls !== null) return [];
  return [
    {
      code: 'missing',
      where: '--master',
      message: '--master is missing, so the scheduler cannot find the Mesos masters',
      hint:
        'Set --master http://<host>:5050 or MESOS_MASTER. On DC/OS, use zk://master.mesos:2181/mesos. ' +
        'To try etcd-mesos without a Mesos cluster, run etcd-mesos local up.',
    },
  ];
}

function roleRules(given: GivenOptions): readonly Rule[] {
  const { role, groupRole, enforceGroupRole } = given;
  if (enforceGroupRole !== 'true') return [];
  const group = groupRoleOf(given);
  return [
    [
      group === null,
      '--enforce-group-role',
      sentences`${optionName('--enforce-group-role')} is true, but ${optionName('--group-role')} is ${groupRole === null ? 'not set' : `"${groupRole}"`}`,
      sentences`Set ${optionName('--group-role')} (MESOS_ALLOCATION_ROLE on DC/OS) to the group’s role, or remove ${optionName('--enforce-group-role')}.`,
    ],
    [
      group !== null && role !== null && role !== group,
      '--role',
      sentences`${optionName('--role')} is "${role ?? ''}", but the Marathon group requires the role "${group ?? ''}" for quota accounting`,
      sentences`Remove ${optionName('--role')} or set it to ${group ?? ''}. Alternatively, turn off role enforcement for the group.`,
    ],
  ];
}

function etcdRules({ heartbeatIntervalMs, electionTimeoutMs, etcdFlags }: SchedulerOptions): readonly Rule[] {
  const minMs = 5 * heartbeatIntervalMs;
  const isEtcdFlag = (name: string): boolean => Object.values(ETCD_SETTINGS).some((one) => one.name === name);
  return [
    [
      electionTimeoutMs < minMs,
      '--election-timeout',
      joinMessages([
        sentences`${optionName('--election-timeout')} is ${formatDuration(electionTimeoutMs)}, but must be at least ${formatDuration(minMs)}, `,
        sentences`which is 5 times the ${optionName('--heartbeat-interval')} of ${formatDuration(heartbeatIntervalMs)}`,
      ]),
      sentences`Raise ${optionName('--election-timeout')} or lower ${optionName('--heartbeat-interval')}.`,
    ],
    // etcd runs without a flag that it does not know, so an option such as `--tls` would be dropped.
    ...(etcdFlags?.match(/(?<=^--| --)[^=]+/g) ?? []).map(
      (name): Rule => [
        isConfig(name) || (findOption('flag', name) !== null && !isEtcdFlag(name)),
        '--etcd-flags',
        sentences`${optionName('--etcd-flags')} contains ${optionName(`--${name}`)}, which is an option of the scheduler, not a flag of etcd`,
        'If the value of --etcd-flags may be empty, write --etcd-flags="$FLAGS".',
      ],
    ),
  ];
}

/** Port 0 means any port, so it never conflicts. */
function portRules({ peerPort, clientPort, supervisorPort }: SchedulerOptions): readonly Rule[] {
  const ports = [
    ['--peer-port', peerPort],
    ['--client-port', clientPort],
    ['--supervisor-port', supervisorPort],
  ] as const;
  return ports.map(([name, port], index) => {
    const same = ports.slice(0, index).find(([, earlier]) => port !== 0 && earlier === port);
    const hint = 'Use different ports, or 0 for any port.';
    return [
      same !== undefined,
      name,
      sentences`${optionName(name)} and ${optionName(same?.[0] ?? '')} are both ${port}`,
      hint,
    ];
  });
}

function timeoutRules(options: SchedulerOptions): readonly Rule[] {
  const { electionTimeoutMs, reseedTimeoutMs, unreachableTimeoutMs } = options;
  const atLeast = (name: string, durationMs: number, minMs: number): Rule => [
    durationMs < minMs,
    name,
    joinMessages([
      sentences`${optionName(name)} is ${formatDuration(durationMs)}, but must be at least ${formatDuration(minMs)} `,
      sentences`because ${optionName('--election-timeout')} is ${formatDuration(electionTimeoutMs)}`,
    ]),
    sentences`Raise ${optionName(name)}. Otherwise a normal leader election could be mistaken for a failure.`,
  ];
  return [
    atLeast('--reseed-timeout', reseedTimeoutMs, 10 * electionTimeoutMs),
    atLeast('--unreachable-timeout', unreachableTimeoutMs ?? DEFAULT_UNREACHABLE_MS, electionTimeoutMs),
  ];
}

function credentialRules(options: SchedulerOptions): readonly Rule[] {
  return [
    [
      options.secretFile !== null && options.serviceAccount !== null,
      '--secret-file',
      sentences`${optionName('--secret-file')} and ${optionName('--service-account-file')} are both set, but the scheduler can only use one of them`,
      'Keep only the option for the authentication method that the masters require.',
    ],
    [
      options.apiToken !== null && options.apiTokenFile !== null,
      '--api-token',
      sentences`${optionName('--api-token')} and ${optionName('--api-token-file')} are both set`,
      'Remove one of the two options.',
    ],
    apiKeyRule(options),
    [
      options.tlsCaKeyFile !== null && options.tlsCaCertificateFile === null,
      '--tls-ca-key-file',
      sentences`${optionName('--tls-ca-key-file')} is set, but ${optionName('--tls-ca-certificate-file')} is not`,
      'Set both options, or neither.',
    ],
    [
      options.tlsCaCertificateFile !== null && options.tls === 'off',
      '--tls-ca-certificate-file',
      sentences`${optionName('--tls-ca-certificate-file')} is set, but ${optionName('--tls')} is off`,
      sentences`Set ${optionName('--tls')} to required, or remove this option.`,
    ],
    [
      options.zkAuthFile !== null && options.zkState === null && !options.masterUrls.some(isZooKeeperUrl),
      '--zk-auth-file',
      sentences`${optionName('--zk-auth-file')} is set, but neither ${optionName('--zk-framework-persist')} nor ${optionName('--master')} has a ZooKeeper address`,
      sentences`Set ${optionName('--zk-framework-persist')} zk://<host>:2181/<path>, or remove ${optionName('--zk-auth-file')}.`,
    ],
  ];
}

function artifactRules(options: SchedulerOptions): readonly Rule[] {
  const { artifact, artifactUri, artifactFile, artifactSha256, artifactEtcdVersion } = options;
  const { artifactImage, containerizer, etcdBinary, etcdctlBinary } = options;
  const tarball = artifactUri !== null ? '--artifact-uri' : artifactFile !== null ? '--artifact-file' : null;
  return [
    [
      artifactUri !== null && artifactFile !== null,
      '--artifact-uri',
      sentences`${optionName('--artifact-uri')} and ${optionName('--artifact-file')} are both set`,
      'Remove one of the two options.',
    ],
    [
      artifactUri !== null && artifactSha256 === null,
      '--artifact-sha256',
      sentences`${optionName('--artifact-uri')} is set without ${optionName('--artifact-sha256')}`,
      sentences`Set ${optionName('--artifact-sha256')} to the checksum that sha256sum prints for the tarball.`,
    ],
    [
      artifactSha256 !== null && tarball === null,
      '--artifact-sha256',
      sentences`${optionName('--artifact-sha256')} is set without ${optionName('--artifact-uri')} or ${optionName('--artifact-file')}`,
      sentences`Specify the tarball with ${optionName('--artifact-uri')} or ${optionName('--artifact-file')}.`,
    ],
    [
      artifactEtcdVersion !== null && tarball === null && artifactImage === null,
      '--artifact-etcd-version',
      sentences`${optionName('--artifact-etcd-version')} is set without ${optionName('--artifact-uri')}, ${optionName('--artifact-file')} or ${optionName('--artifact-image')}`,
      'Remove this option. The scheduler detects the version of the local etcd binary.',
    ],
    [
      artifactImage !== null && artifactUri !== null && artifactEtcdVersion === null,
      '--artifact-etcd-version',
      sentences`${optionName('--artifact-image')} and ${optionName('--artifact-uri')} are set without ${optionName('--artifact-etcd-version')}`,
      sentences`Set ${optionName('--artifact-etcd-version')}. The image and the tarball must both contain that version.`,
    ],
    [
      artifactImage !== null &&
        artifactEtcdVersion !== null &&
        tarball === null &&
        (etcdBinary !== null || etcdctlBinary !== null || artifact === 'checkout'),
      '--artifact-etcd-version',
      sentences`with ${optionName('--artifact-image')} and ${optionName('--artifact-etcd-version')}, members run only from the image and no local etcd is used`,
      sentences`Remove ${optionName('--artifact-etcd-version')}, or remove ${optionName('--etcd-binary')}, ${optionName('--etcdctl-binary')} and ${optionName('--artifact')}.`,
    ],
    [
      containerizer === 'docker' && artifactImage === null,
      '--containerizer',
      sentences`${optionName('--containerizer')} is "docker", but ${optionName('--artifact-image')} is not set`,
      sentences`Set ${optionName('--artifact-image')}, or remove ${optionName('--containerizer')}.`,
    ],
    [
      artifact === 'checkout' && tarball !== null,
      '--artifact',
      sentences`${optionName('--artifact')} is "checkout", but ${optionName(tarball ?? '')} specifies a tarball`,
      'Remove one of the two options.',
    ],
    [
      tarball !== null && (etcdBinary !== null || etcdctlBinary !== null),
      etcdBinary === null ? '--etcdctl-binary' : '--etcd-binary',
      sentences`${optionName(tarball ?? '')} specifies a tarball, which contains its own etcd and etcdctl`,
      sentences`Remove ${optionName('--etcd-binary')} and ${optionName('--etcdctl-binary')}.`,
    ],
  ];
}

function uninstallRules({ destroyData, uninstall }: SchedulerOptions): readonly Rule[] {
  const message = sentences`${optionName('--destroy-data')} is set without ${optionName('--uninstall')}`;
  const hint = sentences`Remove ${optionName('--destroy-data')}, or set ${optionName('--uninstall')} to true to uninstall the service.`;
  return [[destroyData === 'true' && uninstall === 'false', '--destroy-data', message, hint]];
}

export function apiKeyRule(options: Pick<SchedulerOptions, 'apiKeyFile' | 'apiCertificateFile'>): Rule {
  return [
    options.apiKeyFile !== null && options.apiCertificateFile === null,
    '--api-key-file',
    sentences`${optionName('--api-key-file')} is set, but ${optionName('--api-certificate-file')} is not`,
    'Set both options, or neither.',
  ];
}
