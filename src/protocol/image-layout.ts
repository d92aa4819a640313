/** Paths inside the container image. They must never change, because schedulers also launch other releases' images. */
export const IMAGE_LAYOUT = {
  /** Starts the base image's Node.js through the seccomp shim. In images of earlier releases, it is a plain link. */
  node: '/opt/etcd-mesos/bin/node',
  entry: '/opt/etcd-mesos/lib/etcd-mesos.js',
  etcdBinary: '/opt/etcd-mesos/bin/etcd',
  workDirectory: '/var/lib/etcd-mesos',
} as const;
