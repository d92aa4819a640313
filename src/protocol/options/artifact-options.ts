import { choiceKind, pathKind, switchKind, textKind, urlKind } from './option-kinds.ts';
import { flag, option } from './option-spec.ts';

/** Matches `[registry[:port]/]repository[:tag][@digest]`. */
const IMAGE =
  /^(?=.{1,500}$)([A-Za-z0-9][A-Za-z0-9.-]*(:\d{1,5})?\/)?[a-z0-9][a-z0-9._-]*(\/[a-z0-9][a-z0-9._-]*)*(:\w[\w.-]{0,127})?(@sha256:[0-9a-f]{64})?$/;

/** Options that select the software that members run, and how it gets to the agents. */
export const ARTIFACT_OPTIONS = {
  artifact: option({
    name: 'artifact',
    group: 'programs',
    holds: 'release',
    kind: choiceKind(['serve', 'checkout']),
    initial: 'serve',
    about:
      'With `serve`, the scheduler provides agents with a tarball of Node.js, etcd-mesos and etcd. ' +
      'With `checkout`, nothing is downloaded, so these programs must be installed on every agent at the ' +
      'same paths as on the scheduler’s host.',
    changes: 'update',
  }),
  artifactImage: option({
    name: 'artifact-image',
    group: 'programs',
    holds: 'release',
    kind: textKind(IMAGE, 'the name of a container image, such as registry.example/etcd-mesos:0.10.0'),
    whenAbsent: 'members run from a tarball',
    about:
      'Container image that members run from, normally the scheduler’s own image. If an agent cannot start ' +
      'the image, its member runs from the tarball that the scheduler serves.',
    changes: 'update',
  }),
  containerizer: option({
    name: 'containerizer',
    group: 'programs',
    kind: choiceKind(['mesos', 'docker']),
    initial: 'mesos',
    about:
      'How agents run the members’ image: `mesos` uses the Mesos containerizer (UCR on DC/OS), and `docker` ' +
      'uses the agent’s Docker engine.',
    changes: 'update',
  }),
  artifactUri: option({
    name: 'artifact-uri',
    group: 'programs',
    holds: 'release',
    kind: urlKind(['http', 'https', 'file', 'hdfs']),
    whenAbsent: 'the scheduler serves the tarball',
    about: 'External URL from which agents download the tarball.',
    changes: 'update',
  }),
  artifactSha256: option({
    name: 'artifact-sha256',
    group: 'programs',
    holds: 'release',
    kind: textKind(/^[0-9a-f]{64}$/, 'a SHA-256 as 64 lower-case hexadecimal digits'),
    whenAbsent: 'computed from the file that the scheduler serves',
    about: 'Checksum of the tarball. Members verify it before they run anything.',
    changes: 'update',
  }),
  artifactEtcdVersion: option({
    name: 'artifact-etcd-version',
    group: 'programs',
    holds: 'release',
    kind: textKind(/^3\.\d+\.\d+([-+.][0-9A-Za-z.-]+)?$/, 'an etcd version, such as 3.5.30'),
    whenAbsent: 'read from the tarball that the scheduler serves',
    about:
      'Version of etcd in --artifact-uri or --artifact-image. You must set this to update an existing cluster to ' +
      'an external tarball, or to use an image whose etcd differs from the scheduler’s.',
    changes: 'update',
  }),
  allowUntestedEtcd: option({
    name: 'allow-untested-etcd',
    group: 'programs',
    kind: switchKind,
    initial: 'false',
    about:
      'Allow new clusters and updates to use an etcd minor version that is newer than the tested ones. ' +
      'This release cannot recover such a cluster from a lost quorum.',
  }),
  allowDefectiveEtcd: option({
    name: 'allow-defective-etcd',
    group: 'programs',
    kind: switchKind,
    initial: 'false',
    about:
      'Allow a new cluster to use an etcd with a known defect that gives wrong data, although a later release has ' +
      'the fix. See docs/reference/etcd-versions.md.',
  }),
  artifactFile: option({
    name: 'artifact-file',
    group: 'programs',
    holds: 'release',
    kind: pathKind,
    whenAbsent: 'the scheduler builds the tarball',
    about: 'An existing tarball for the scheduler to serve.',
    changes: 'update',
  }),
  etcdBinary: option({
    name: 'etcd-binary',
    group: 'programs',
    holds: 'release',
    kind: pathKind,
    whenAbsent: '`etcd` in PATH',
    about: 'The etcd binary to include in the tarball.',
    changes: 'update',
    aliases: [flag('etcd-bin')],
  }),
  etcdctlBinary: option({
    name: 'etcdctl-binary',
    group: 'programs',
    holds: 'release',
    kind: pathKind,
    whenAbsent: '`etcdctl` next to the etcd binary, or else in PATH',
    about: 'The etcdctl binary to include in the tarball, for use in a member’s sandbox.',
    changes: 'update',
    aliases: [flag('etcdctl-bin')],
  }),
} as const;
