/** The sandbox paths of the data volume and the optional WAL volume. */
export const VOLUME_PATH = 'etcd-volume';
export const WAL_VOLUME_PATH = 'etcd-wal';
