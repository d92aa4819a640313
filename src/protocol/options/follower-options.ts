import { URL_EXAMPLES } from '../stores/store-kinds.ts';
import { ARCHIVE_OPTIONS, archiveLocationKind } from './archive-options.ts';
import type { Declined } from './declined.ts';
import { ETCD_ACCESS_OPTIONS } from './etcd-access-options.ts';
import { type OptionSpec, option } from './option-spec.ts';
import type { OptionTable } from './option-table.ts';
import { OPTIONS } from './options.ts';
import { RETIRED_ARCHIVE_FORMAT } from './retired-options.ts';

/** The options of `backup follow` in a configuration directory. */
export const FOLLOWER_FILE = 'follower.json';
export const FOLLOWER_PORT = 23_410;
/** The state directory that the unit in `examples/follower/` sets. */
export const UNIT_STATE_DIR = '/var/lib/etcd-mesos-follower';

/** A follower restores no cluster. */
const { rehearseInto: _, restoreWithNewCa: __, ...UPKEEP_OPTIONS } = ARCHIVE_OPTIONS;

/** The options of `backup follow`. Those that the scheduler has too differ only in their defaults and descriptions. */
const FOLLOWER_OPTIONS = {
  ...ETCD_ACCESS_OPTIONS,
  etcdPasswordFile: {
    ...OPTIONS.etcdPasswordFile,
    about: 'File with the password of --etcd-user.',
    otherwise: 'etcd has no users, or --cert names one',
  },
  ...UPKEEP_OPTIONS,
  archive: option({
    name: 'archive',
    group: 'usual',
    kind: archiveLocationKind,
    about: `Where backups are stored: a directory, or ${URL_EXAMPLES}. Each cluster needs its own archive.`,
  }),
  archiveGivenUp: {
    ...OPTIONS.archiveGivenUp,
    about: 'ID of an archive that is lost. Setting this allows a new archive in its location.',
    otherwise: 'the follower waits for a lost archive',
  },
  takeOverEpoch: {
    ...OPTIONS.takeOverEpoch,
    about:
      'Lets a follower take the archive from the etcd of this epoch, once nobody writes there. A new follower needs it after a restore that has changed the cluster ID.',
    otherwise: 'an archive stays with its cluster',
  },
  archiveSegmentIntervalMs: {
    ...OPTIONS.archiveSegmentIntervalMs,
    about: 'How long revisions are buffered before they are archived. A shorter time costs more CPU.',
    otherwise: '800ms for a directory, 1s for S3',
  },
  archiveFullAfterBytes: {
    ...OPTIONS.archiveFullAfterBytes,
    about: 'Take a full backup whenever the revision log has grown by this size, to keep restores fast.',
  },
  archiveCopy: {
    ...OPTIONS.archiveCopy,
    about: `A second backup location, a directory or ${URL_EXAMPLES}, to which the archive is copied continuously. Only \`none\` ends the copying.`,
  },
  stateDir: {
    ...OPTIONS.stateDir,
    about:
      'Directory for the follower’s state, spool and test restores. It needs room for twice the database.',
    otherwise: '~/.local/state/etcd-mesos/follower',
  },
  listen: { ...OPTIONS.listen, about: 'IP address on which the HTTP API listens.', initial: '127.0.0.1' },
  port: { ...OPTIONS.port, initial: FOLLOWER_PORT },
  apiTokenFile: OPTIONS.apiTokenFile,
  apiRolesFile: OPTIONS.apiRolesFile,
  apiCertificateFile: { ...OPTIONS.apiCertificateFile, otherwise: 'the API has no HTTPS' },
  apiKeyFile: OPTIONS.apiKeyFile,
  logLevel: OPTIONS.logLevel,
};

type Table = typeof FOLLOWER_OPTIONS;
type Value<Spec> =
  Spec extends OptionSpec<infer T> ? T | (Spec extends { readonly mayBeAbsent: true } ? null : never) : never;

/** The options with all defaults applied. */
export type FollowOptions = { readonly [Key in keyof Table]: Value<Table[Key]> } & Declined;

/** etcdctl reads or has read these, so people expect them to count. */
const UNREAD_VARIABLES = {
  ETCDCTL_USER: 'use --etcd-user and --etcd-password-file',
  ETCDCTL_PASSWORD: 'use --etcd-password-file',
  ETCDCTL_ENDPOINT: 'use ETCDCTL_ENDPOINTS',
  ETCDCTL_CA_FILE: 'use ETCDCTL_CACERT',
  ETCDCTL_CERT_FILE: 'use ETCDCTL_CERT',
  ETCDCTL_KEY_FILE: 'use ETCDCTL_KEY',
  ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'etcd’s certificate is always verified',
};

/** The other aliases are for the schedulers of old packages. */
function withEtcdctlAliases(spec: OptionSpec<unknown>): OptionSpec<unknown> {
  return { ...spec, aliases: spec.aliases.filter(({ isLastResort }) => isLastResort === true) };
}

export const FOLLOWER_TABLE: OptionTable = {
  command: 'backup follow',
  specs: Object.fromEntries(
    Object.entries(FOLLOWER_OPTIONS).map(([key, spec]) => [key, withEtcdctlAliases(spec)]),
  ),
  retired: [
    ...RETIRED_ARCHIVE_FORMAT,
    ...Object.entries(UNREAD_VARIABLES).map(([name, why]) => ({ in: 'environment' as const, name, why })),
  ],
  expandsPorts: true,
};
