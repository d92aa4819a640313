import { matching, tokenKind } from '../../src/protocol/options/option-kinds.ts';
import { OPTIONS } from '../../src/protocol/options/options.ts';
import { type Properties, secretProperty } from './json-schema.ts';

export const SCHEDULER_MEM_MB = 1024;
const HOST_DIRECTORY = matching(/^(\/[^/]+)+\/?$/);

/** The package options that configure the Marathon app and have no equivalent among the scheduler's options. */
export const APP_PROPERTIES: Properties = {
  'archive.directory': {
    description:
      'Absolute path of a directory for backups, as an alternative to archive.s3_url. It must be on a network ' +
      "file system that is mounted wherever the scheduler can run, and the scheduler's user must be able to write to it.",
    ...HOST_DIRECTORY,
  },
  'archive.copy_directory': {
    description: 'A directory like archive.directory, as an alternative to archive.copy_s3_url.',
    ...HOST_DIRECTORY,
  },
  'archive.s3_credentials_secret': secretProperty(
    "an AWS credentials file that has a [default] profile. Without credentials, the agent's role is used",
  ),
  'archive.s3_access_key_id': {
    description: 'S3 access key ID, as an alternative to archive.s3_credentials_secret.',
    ...tokenKind.schema,
  },
  'archive.s3_secret_access_key': {
    description:
      'Secret key for archive.s3_access_key_id. Everyone who can read the Marathon app can see it.',
    ...tokenKind.schema,
  },
  'archive.s3_proxy': {
    description:
      'Proxy for HTTPS connections to S3, such as http://proxy.example:3128. Everyone who can read the Marathon ' +
      'app can see a password in it.',
    ...tokenKind.schema,
  },
  'artifact.use_image': {
    description: 'Run the members from an image. If this is false, they run from a tarball.',
    type: 'boolean',
    default: true,
  },
  'mesos.use_dcos_ca': {
    description:
      'If service.service_account_secret is set, connect to the masters over HTTPS and trust the CA bundle ' +
      'that DC/OS Enterprise puts in the sandbox.',
    type: 'boolean',
    default: true,
  },
  'scheduler.cpus': { description: 'CPUs for the scheduler.', type: 'number', minimum: 0.01, default: 0.5 },
  'scheduler.mem': {
    description: 'Memory for the scheduler and its test restores. Unit: MiB.',
    type: 'integer',
    // A scheduler needs about 160 MiB just to start, and more while it archives.
    minimum: 384,
    default: SCHEDULER_MEM_MB,
  },
  'scheduler.image': {
    description: 'Container image of the scheduler. Default: the image that the package was built for.',
    ...OPTIONS.artifactImage.kind.schema,
  },
  'scheduler.user': {
    description:
      'User that the scheduler runs as, and that owns its keys on the agents. A delivery of the keys creates it. ' +
      'Default: service.user, or else nobody.',
    ...OPTIONS.user.kind.schema,
  },
  'scheduler.standby': {
    description: 'Run a second scheduler on another agent. It takes over if the active scheduler fails.',
    type: 'boolean',
    default: false,
  },
  'scheduler.hostname_pattern': {
    description: 'Run the scheduler only on agents whose host name matches this regular expression.',
    type: 'string',
  },
  'scheduler.order_key_fingerprint': {
    description: 'Set by `etcd-mesos start`. The scheduler exits if it finds another order key.',
    type: 'string',
    default: '',
  },
  'scheduler.secrets_directory': {
    description:
      'Absolute path of a directory on the agents that replaces the secret store, which open source DC/OS ' +
      'lacks. Every option that ends in _secret then names a file in this directory.',
    ...HOST_DIRECTORY,
  },
};
