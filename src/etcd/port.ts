import { CodedError } from '../base/errors.ts';
import type { EventList } from './event-list.ts';
import type { Login } from './login.ts';
import type { WrapSocket } from './wrapped-socket.ts';

/** A client's private key, its certificate chain, and the CAs that it trusts, all in PEM format. */
export interface ClientIdentity {
  readonly key: string;
  readonly cert: string;
  readonly ca: string;
}

export interface EtcdEndpoint {
  /** The member's client URL: `http://` or `https://`, followed by host and port, or `unix:` and a path. */
  readonly url: string;
  /** Used for `https`. When it returns a new object, further calls use a new connection. */
  readonly identity?: () => ClientIdentity | null;
  /** Used for `http`, once etcd asks for a user. */
  readonly login?: Login | undefined;
  /** Uses `login` for `https` too, once etcd refuses the certificate's user. */
  readonly logsInWithTls?: true;
  /** Applied to each TCP connection. */
  readonly wrapSocket?: WrapSocket | undefined;
}

/**
 * A client for a single etcd member. It uses one gRPC channel, sets a deadline on every call and never retries.
 * Responses follow etcd's `rpc.proto`. IDs are returned as hex strings, and other 64-bit integers as decimal strings.
 */
export interface EtcdClient {
  /** Maintenance.Status. The member responds from local state, even without a leader. */
  status(signal: AbortSignal): Promise<EtcdStatus>;
  /** Returns the cluster version from `GET /version`, e.g. `3.5.0`, or `null` if the member does not know it. */
  clusterVersion(signal: AbortSignal): Promise<string | null>;
  /** Performs a linearizable read to confirm that the member can reach a quorum. Learners reject this call. */
  confirmQuorum(signal: AbortSignal): Promise<QuorumResult>;
  /** Returns this member's local copy of the member list. To ensure it is current, call {@link confirmQuorum} first. */
  members(signal: AbortSignal): Promise<readonly EtcdMember[]>;
  /** See {@link StreamClient.authState}. */
  authState?(signal: AbortSignal): Promise<AuthState | null>;
  /** Lists the active alarms. Requires a quorum. */
  alarms(signal: AbortSignal): Promise<readonly { readonly memberId: string; readonly alarm: string }[]>;
  memberAddLearner(peerUrl: string, signal: AbortSignal): Promise<{ readonly memberId: string }>;
  memberRemove(memberId: string, signal: AbortSignal): Promise<void>;
  memberPromote(memberId: string, signal: AbortSignal): Promise<void>;
  memberUpdate(memberId: string, peerUrl: string, signal: AbortSignal): Promise<void>;
  moveLeader(memberId: string, signal: AbortSignal): Promise<void>;
  /**
   * Maintenance.Downgrade ENABLE (since etcd 3.6). Prepares the cluster for a downgrade to the previous minor version,
   * e.g. `3.5`. Rejects with `downgrade-enabled` if a downgrade is already enabled.
   */
  enableDowngrade(to: string, signal: AbortSignal): Promise<void>;
  /** Cancels a downgrade. If no downgrade is enabled, the call either does nothing or rejects with `no-downgrade`. */
  cancelDowngrade(signal: AbortSignal): Promise<void>;
  /**
   * Maintenance.Defragment. The member rewrites its database without the free pages and may be unresponsive meanwhile.
   * Use `signal` to set a timeout. Aborting the call does not stop the defragmentation.
   */
  defragment(signal: AbortSignal): Promise<void>;
  /**
   * KV.Compact. Removes superseded values up to `revision` on all members. If `physical` is set, the call waits until
   * this member has freed the pages. Rejects with `compacted` if the revision is already compacted.
   */
  compact(revision: string, physical: boolean, signal: AbortSignal): Promise<void>;
  /** Disarms an alarm (Maintenance.Alarm DEACTIVATE). Requires a quorum. Does nothing if the alarm is inactive. */
  disarm(memberId: string, alarm: AlarmName, signal: AbortSignal): Promise<void>;
  /**
   * Hashes all keys in the member's local store up to `revision`. Two hashes are comparable only if they have the same
   * revision and compact revision. If `revision` is unavailable, rejects with `compacted` or `future-revision`.
   */
  hashKv(revision: string, signal: AbortSignal): Promise<KvHash>;
  /** Lists up to `countMax` keys and their sizes from the local store, in [from, to). Neither may be empty. */
  keySizes(from: Uint8Array, countMax: number, signal: AbortSignal, to?: Uint8Array): Promise<KeySizes>;
  /** Closes the channel. Pending and future calls reject with `aborted`. */
  close(): void;
}

export interface QuorumResult {
  /**
   * Whether etcd confirmed the quorum but then rejected the anonymous read because authentication is enabled. Some etcd
   * versions then reject other anonymous calls as well.
   */
  readonly needsUser: boolean;
}

export interface AuthState {
  readonly isEnabled: boolean;
  /** Increases when users or roles change and when authentication is disabled, but not when it is enabled. */
  readonly revision: bigint;
}

export type AlarmName = 'NOSPACE' | 'CORRUPT';

export interface KvHash {
  /** The CRC-32C checksum of the key-value store. */
  readonly hash: number;
  /** The revision up to which the store was compacted, or `0` if it was never compacted. */
  readonly compactRevision: string;
}

export interface KeySizes {
  /** `bytes` is the combined size of the key and its value. */
  readonly keys: readonly { readonly key: Uint8Array; readonly bytes: number }[];
  /** Whether more keys follow this page. */
  readonly more: boolean;
}

/** Linearizable reads and writes through a single member. Keys and values are UTF-8 strings. */
export interface KvClient {
  /** Resolves when the write is acknowledged. If the call rejects, the write may still have been applied. */
  put(key: string, value: string, signal: AbortSignal): Promise<{ readonly revision: string }>;
  /** Returns up to `countMax` keys in the range [from, to), in key order. */
  range(from: string, to: string, countMax: number, signal: AbortSignal): Promise<readonly KeyValue[]>;
  /** See {@link EtcdClient.close}. */
  close(): void;
}
export interface KeyValue {
  readonly key: string;
  readonly value: string;
  readonly modRevision: string;
}

/**
 * Backups use this client to read a member's snapshot and to watch all changes. The client never retries. To cancel a
 * stream, stop iterating or abort its signal.
 */
export interface StreamClient {
  status(signal: AbortSignal): Promise<EtcdStatus>;
  /**
   * Maintenance.Snapshot. Yields the backend file in chunks of about 32 KiB, followed by the file's 32-byte SHA-256.
   * Throws an {@link EtcdError} if the stream is cut short.
   */
  snapshot(signal: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * Watches all keys from `startRevision`. Yields the raw responses, including fragments and progress notifications,
   * until etcd cancels the watch. Throws an {@link EtcdError} if the stream fails or the member loses its leader.
   * @param isWhole asks for no fragments, whose cost to etcd is the square of their number of events. The watch then
   * fails with `answer-too-large` if its unread responses need too much memory. The client itself splits a huge one.
   */
  watchAll(startRevision: bigint, signal: AbortSignal, isWhole?: boolean): AsyncIterable<WatchResponse>;
  /** Returns the member's quota, or `null` if it does not tell. */
  quotaBytes?(signal: AbortSignal): Promise<number | null>;
  /** Whether the member's later writes may follow this revision in a log. Absent if its history is known to be the log's. */
  continuesAfter?(revision: bigint, signal: AbortSignal): Promise<boolean>;
  /** Tells a client with `continuesAfter` of events that were read from its snapshot, as if a watch had sent them. */
  noteEvents?(events: Iterable<Uint8Array>): void;
  /** Raises an alarm. Requires a quorum. Absent in the client of an etcd that is only followed. */
  raiseAlarm?(memberId: string, alarm: AlarmName, signal: AbortSignal): Promise<void>;
  /** Returns the granted TTL of a lease in seconds, or `null` if the lease does not exist. */
  leaseTtl(leaseId: bigint, signal: AbortSignal): Promise<bigint | null>;
  /** See {@link EtcdClient.hashKv}. */
  hashKv(revision: string, signal: AbortSignal): Promise<KvHash>;
  /**
   * Returns the state of etcd's authentication, which watches do not report. Requires a quorum. Returns `null` if the
   * client has no HTTP transport, or if the member does not know the cluster version yet.
   */
  authState(signal: AbortSignal): Promise<AuthState | null>;
  /** See {@link EtcdClient.close}. */
  close(): void;
}

export interface WatchResponse {
  readonly clusterId: string;
  readonly memberId: string;
  /**
   * The member's current revision. Only a progress notification guarantees that the watch has reached this revision.
   */
  readonly revision: bigint;
  readonly created: boolean;
  readonly cancelled: boolean;
  readonly cancelReason: string;
  /** Non-zero only if the watch was cancelled because its start revision has been compacted. */
  readonly compactRevision: bigint;
  /** Whether more fragments of this response follow. */
  readonly isFragment: boolean;
  readonly events: EventList;
}

/** An entry in etcd's member list. */
export interface EtcdMember {
  readonly id: string;
  /** Empty until the member has started and published its attributes. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface EtcdStatus {
  readonly version: string;
  readonly clusterId: string;
  readonly memberId: string;
  /** `null` if the member has no leader. */
  readonly leaderId: string | null;
  readonly isLearner: boolean;
  readonly raftTerm: string;
  readonly raftIndex: string;
  readonly raftAppliedIndex: string;
  readonly revision: string;
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly errors: readonly string[];
  /** The oldest etcd version that can read the member's files, or `null` if unknown. Reported since etcd 3.6. */
  readonly storageVersion: string | null;
  /** The target version of the downgrade in progress, e.g. `3.5.0`, or `null`. Always `null` before etcd 3.6. */
  readonly downgradeTo: string | null;
}

/** A failed request to an etcd member. */
export class EtcdError extends CodedError<
  /** The member is unreachable, or the connection was lost. */
  | 'unavailable'
  /** The member did not respond in time. The request may still have been applied. */
  | 'timeout'
  /** The caller aborted the request. */
  | 'aborted'
  /** The request needs a leader, but the member has none. */
  | 'no-leader'
  /** etcd rejected a membership change because too few members are healthy. */
  | 'unhealthy-cluster'
  | 'member-not-found'
  | 'member-exists'
  /** Another member already uses the peer URL. */
  | 'peer-url-exists'
  /** The cluster already has the maximum number of learners. */
  | 'too-many-learners'
  /** The learner is too far behind to be promoted. */
  | 'learner-not-ready'
  /** The member cannot be promoted because it is not a learner. */
  | 'not-a-learner'
  /** A downgrade is already enabled. */
  | 'downgrade-enabled'
  /** There is no downgrade to cancel. */
  | 'no-downgrade'
  /** A leadership transfer was requested from a member that is not the leader. */
  | 'not-leader'
  /** Learners do not support this request. */
  | 'refused-on-learner'
  /** Writes are rejected because a member's database reached its quota and the NOSPACE alarm is active. */
  | 'no-space'
  /** Reads and writes are rejected because a member's data is inconsistent and the CORRUPT alarm is active. */
  | 'corrupt-cluster'
  /** etcd rejects the request, because it has no user or its token is no longer valid. */
  | 'needs-user'
  /** The user lacks the right to this request. */
  | 'denied'
  /** etcd rejects a login, because the user or the password is wrong. */
  | 'wrong-password'
  /** etcd rejects a login, because authentication is disabled. */
  | 'auth-disabled'
  /** The requested revision has been compacted. */
  | 'compacted'
  /** The requested revision does not exist yet. */
  | 'future-revision'
  /** The response exceeds the client's size limit. Request less data at a time. */
  | 'answer-too-large'
  /** The request exceeds etcd's `--max-request-bytes` or `--max-txn-ops`. It was not applied. */
  | 'request-too-large'
  /** The lease has ended. The request was not applied. */
  | 'lease-not-found'
  /** The response does not conform to etcd's API. */
  | 'protocol'
  /** Any other etcd error. See the message for details. */
  | 'other'
> {}
