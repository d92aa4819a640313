/** Paths inside the container image. They must never change, because schedulers also launch other releases' images. */
export const IMAGE_LAYOUT = {
  node: '/opt/etcd-mesos/bin/node',
  entry: '/opt/etcd-mesos/lib/etcd-mesos.js',
  etcdBinary: '/opt/etcd-mesos/bin/etcd',
  workDirectory: '/var/lib/etcd-mesos',
} as const;
