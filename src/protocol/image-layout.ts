/** Paths inside the container image. Schedulers also launch images of other releases, so these paths never change. */
export const IMAGE_LAYOUT = {
  node: '/opt/etcd-mesos/bin/node',
  entry: '/opt/etcd-mesos/lib/etcd-mesos.js',
  etcdBinary: '/opt/etcd-mesos/bin/etcd',
  workDirectory: '/var/lib/etcd-mesos',
} as const;
