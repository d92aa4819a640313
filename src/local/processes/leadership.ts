import type { LocalMasterInfo } from '../master/state/master-io.ts';

/** Leader election among masters, implemented by ZooKeeper or by a test double. */
export interface MasterElection {
  /**
   * Takes part in the election until `close` is called. Calls `onLeader` with the initial leader and after every leader
   * change. The argument is `self` if this master was elected, or `null` if no leader is known.
   */
  stand(self: LocalMasterInfo, onLeader: (leader: LocalMasterInfo | null) => void): void;
  /** Withdraws from the election. */
  close(): Promise<void>;
}

/** Lets an agent discover the leading master. */
export interface LeaderWatch {
  /** Calls `onLeader` with the leader's URL (`http://127.0.0.1:<port>`), initially and after every leader change. */
  follow(onLeader: (url: string | null) => void): void;
  close(): Promise<void>;
}

/** Always reports the same leader. Use this with a standalone master. */
export function createFixedLeader(url: string): LeaderWatch {
  return { follow: (onLeader) => onLeader(url), close: () => Promise.resolve() };
}
