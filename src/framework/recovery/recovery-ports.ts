import type { ArchiveStore } from '../../backup/store/store-port.ts';
import type { Right } from '../../base/rights.ts';
import type { EtcdMember, Probe } from '../../protocol/member-status.ts';
import type { OldSurvey } from '../../protocol/record/move.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { PowerState } from '../../reconcile/recovery/requests.ts';

export type HostCommand<Result> = (
  host: Pick<Seat, 'hostname' | 'agentId'>,
  signal: AbortSignal,
) => Promise<Result>;

/** The I/O that the scheduler needs only for a recovery. */
export interface RecoveryPorts {
  /** The base URL at which agents reach this scheduler directly, without Admin Router. */
  readonly schedulerUrl: string;
  /** Sends a GET request on a new connection. Resolves within about a second, and never rejects. */
  readonly probe: (url: string, signal: AbortSignal) => Promise<PortAnswer>;
  /** Runs `--fence-command` with a timeout, and rejects if its exit code is not 0. `null` if the option is not set. */
  readonly fence: HostCommand<void> | null;
  /** Runs `--power-check-command` with a timeout, and rejects if it gives no answer. `null` if the option is not set. */
  readonly checkPower: HostCommand<PowerState['answer']> | null;
  /** `null` if `--initial-snapshot` is not set. */
  readonly initialSnapshot: InitialSnapshot | null;
  /** Connects to a member of a move's old cluster. Rejects if the credentials for it are unusable. */
  readonly oldMember: (url: string) => Promise<OldMember>;
}

/** The part of etcd's clients that a move needs. */
export interface OldMember {
  status(
    this: void,
    signal: AbortSignal,
  ): Promise<
    Pick<Probe, 'clusterId' | 'memberId' | 'version' | 'revision' | 'dbSizeBytes' | 'dbSizeInUseBytes'> & {
      readonly errors: readonly string[];
    }
  >;
  quotaBytes?(signal: AbortSignal): Promise<number | null>;
  confirmQuorum(signal: AbortSignal): Promise<unknown>;
  members(signal: AbortSignal): Promise<readonly EtcdMember[]>;
  v2Keys(signal: AbortSignal): Promise<OldSurvey['v2']>;
  rightsOf(user: string, signal: AbortSignal): Promise<readonly Right[]>;
  raiseAlarm(memberId: string, alarm: 'CORRUPT', signal: AbortSignal): Promise<void>;
  disarm(memberId: string, alarm: 'CORRUPT', signal: AbortSignal): Promise<void>;
  hashKv(
    revision: string,
    signal: AbortSignal,
  ): Promise<{ readonly hash: number; readonly compactRevision: string }>;
  authState(signal: AbortSignal): Promise<{ readonly isEnabled: boolean; readonly revision: bigint } | null>;
  keySizes(
    from: Uint8Array,
    countMax: number,
    signal: AbortSignal,
    to: Uint8Array,
  ): Promise<{ readonly keys: readonly unknown[] }>;
  snapshot(signal: AbortSignal): AsyncIterable<Uint8Array>;
}

/**
 * - `responds`: the status is 200. `clusterId` is etcd's `X-Etcd-Cluster-ID` header, if present.
 *   Over TLS, a handshake is enough. It shows the server's `publicKey` even to a client without a certificate.
 * - `refused`: the host refuses the connection.
 * - `foreign`: another kind of server is listening on the port. It does not speak HTTP or does not know the path.
 * - `silent`: the connection is accepted, but no response arrives.
 * - `unknown`: anything else, such as a host that cannot be reached.
 */
export type PortAnswer =
  | { readonly kind: 'responds'; readonly clusterId: string | null; readonly publicKey?: string }
  | { readonly kind: 'refused' | 'foreign' | 'silent' | 'unknown' };

/** The data that a new cluster starts with. Nothing is read until a method is called. */
export interface InitialSnapshot {
  /** The location of the data, as shown in messages. It contains no credentials. */
  readonly place: string;
  /** Rejects if the data cannot be restored. The error stops the scheduler. */
  check(signal: AbortSignal): Promise<void>;
  /** Safe to call repeatedly. */
  open(signal: AbortSignal): Promise<RecoverySource>;
}

export type RecoverySource =
  /** The store returns decrypted data. */
  | { readonly kind: 'archive'; readonly store: ArchiveStore }
  | {
      readonly kind: 'file';
      readonly sizeBytes: number | null;
      readonly read: (signal: AbortSignal) => AsyncIterable<Uint8Array>;
    };
