import { homedir } from 'node:os';
import path from 'node:path';

/** Where a service keeps its files if it is given no directory. */
export function stateHome(): string {
  try {
    return path.join(process.env['XDG_STATE_HOME'] || path.join(homedir(), '.local/state'), 'etcd-mesos');
  } catch {
    // A container can run under a user ID that has no home directory.
    return 'etcd-mesos';
  }
}
