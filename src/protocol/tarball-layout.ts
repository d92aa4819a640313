/** Paths in a member's tarball. Schedulers also launch tarballs of other releases, so these paths never change. */
export const TARBALL_LAYOUT = {
  /** The tarball's top-level directory. In a sandbox, it is either a directory or a link to {@link onVolume}. */
  directory: 'etcd-mesos',
  /** The tarball is unpacked to this directory on the member's data volume. */
  onVolume: 'etcd-mesos-program',
  /** This path and the following ones are relative to the program's directory. */
  manifest: 'MANIFEST.json',
  node: 'bin/node',
  /** Tarballs of earlier releases lack this file. */
  shim: 'bin/seccomp-shim',
  etcd: 'bin/etcd',
  entry: 'lib/etcd-mesos.js',
} as const;
