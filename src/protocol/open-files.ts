/**
 * etcd keeps this many of its open files for itself, and accepts one client connection for each further file. It does
 * not start with a limit that leaves none.
 */
export const ETCD_OWN_FILES = 150;

/** Tasks inherit the limit of their agent. */
export const OPEN_FILES_ADVICE =
  'Raise the hard limit of the Mesos agent (LimitNOFILE in its systemd unit), then restart the agent and the member';
