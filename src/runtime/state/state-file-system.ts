import { statfs } from 'node:fs/promises';

/** The keys are the file system types that statfs(2) returns (see `linux/magic.h`). */
const NETWORK_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff534d42, 'CIFS'],
  [0xfe534d42, 'SMB'],
  [0x01021997, '9P'],
  [0x65735546, 'FUSE'],
  [0x00c36400, 'Ceph'],
  [0x0bd00bd0, 'Lustre'],
  [0x5346414f, 'AFS'],
]);
const OVERLAY = 0x794c7630;

/** Returns a warning if the state directory's file system is ephemeral or has unreliable locks, otherwise `null`. */
export async function checkFileSystem(directory: string): Promise<string | null> {
  const { type } = await statfs(directory);
  return fileSystemWarning(type >>> 0, directory);
}

export async function isOnNetwork(directory: string): Promise<boolean> {
  return NETWORK_FILE_SYSTEMS.has((await statfs(directory)).type >>> 0);
}

export function fileSystemWarning(type: number, directory: string): string | null {
  if (type === OVERLAY) {
    return (
      `the state directory ${directory} is in the writable layer of a container and will be deleted with that container. ` +
      'Schedulers in other containers cannot see the directory’s lock. Use a host volume.'
    );
  }
  const name = NETWORK_FILE_SYSTEMS.get(type);
  if (name === undefined) return null;
  return (
    `the state directory ${directory} is on ${name}. Depending on the mount options, ` +
    'file locks may not work across machines. ' +
    'Run only one scheduler at a time, or keep the state in ZooKeeper (--zk-framework-persist).'
  );
}
