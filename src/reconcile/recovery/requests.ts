import type { MoveDetails, MoveReport } from '../../protocol/api/proxy-report.ts';
import type { CutOver, Move, OldSurvey } from '../../protocol/record/move.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { DataFile } from '../../protocol/recovery/jobs.ts';
import type { Survey } from '../places/sight.ts';

/*
 * A recovery needs some work that is neither an order nor a Mesos call. Each pass repeats its requests for such work.
 * The scheduler carries them out in the background, and the results appear in later observations.
 */

export interface RecoveryRequests {
  /** The seats whose addresses the scheduler should probe. Probing continues for as long as a seat is listed. */
  readonly probe: readonly Seat[];
  /** The seats whose hosts the power check should look at, repeatedly and for as long as a seat is listed. */
  readonly power: readonly Seat[];
  /** The seats whose hosts should be switched off with `--fence-command`. A failed command is retried with backoff. */
  readonly fence: readonly Seat[];
  /** Store all buffered revisions, then look at every place (a "survey"). Each new ID starts a new survey. */
  readonly survey: string | null;
  /** Download this data file from the seat's supervisor, and archive it as a full backup of the current epoch. */
  readonly archiveFile: { readonly id: string; readonly seat: Seat; readonly file: DataFile } | null;
  /** Both are present while the record has a move, or `--move-from` is set. */
  readonly old?: OldEtcdRequest;
  readonly oldTarget?: OldTarget;
}

/** With a `clusterId`, no other cluster is asked. */
export type OldTarget = Pick<Move, 'clusterId' | 'survey'> & { readonly from: readonly string[] };

/** Changes and reads the old cluster of a move, and then looks at it. Each new ID starts anew. */
export interface OldEtcdRequest {
  readonly id: string;
  /** Whether clients wait for the answer. */
  readonly isUrgent: boolean;
  /** The member IDs of CORRUPT alarms. */
  readonly raise?: string;
  readonly lift?: readonly string[];
  readonly reads?: 'survey' | 'users';
}

export interface OldAnswer extends OldEtcdRequest {
  /** The monotonic time at which the quorum was asked, or at which the request failed. */
  readonly atMs: number;
  /** Whether any member has answered, with or without a quorum. */
  readonly isRunning: boolean;
  /** `null` if the request has failed. It then has a `problem`. */
  readonly state: OldState | null;
  readonly problem?: string;
}

/** What a quorum of the old cluster has confirmed. */
export interface OldState extends Pick<CutOver, 'hashed'> {
  readonly clusterId: string;
  readonly version: string;
  readonly revision: string;
  /** The member IDs of all alarms. */
  readonly alarms: readonly string[];
  /** The first answer to the same request. */
  readonly first: { readonly revision: string; readonly ageMs: number };
  /** `null` if etcd does not tell. */
  readonly users?: { readonly isEnabled: boolean; readonly revision: string } | null;
  /** A survey comes with the hash that the voters vouch for, or else with why they vouch for none. */
  readonly survey?: OldSurvey;
  readonly disagreement?: string | undefined;
}

/** A proxy that has just said that it follows the old cluster. */
export interface MovingProxy extends MoveReport {
  readonly id: string;
  readonly address: string;
  /** Absent for a proxy of release 0.6. */
  readonly details?: MoveDetails | undefined;
}

export const NO_REQUESTS: RecoveryRequests = {
  probe: [],
  power: [],
  fence: [],
  survey: null,
  archiveFile: null,
};

/**
 * The result of probing a member's addresses.
 * - `answers`: the peer port responds with the current epoch's cluster ID.
 * - `frozen`: the peer port accepts connections but does not respond.
 * - `listens`: the supervisor's port accepts connections, or the peer port has a server that cannot be identified.
 * - `closed`: both the peer port and the supervisor's port refuse connections or belong to another process.
 * - `unknown`: anything else, such as a host that cannot be reached.
 */
export type AddressState = 'answers' | 'frozen' | 'listens' | 'closed' | 'unknown';

export interface PowerState {
  readonly answer: 'on' | 'off' | 'unknown';
  /** Set if the answer is `unknown` because the power check has failed. */
  readonly problem?: string;
}

export interface RecoveryObservation {
  /** The recent results for the requested probes, keyed by seat ID. */
  readonly addresses: ReadonlyMap<string, AddressState>;
  /** The latest results of the requested power checks, keyed by seat ID. */
  readonly power: ReadonlyMap<string, PowerState>;
  /** The results of the requested fence commands, keyed by seat ID. `problem` is `null` after exit code 0. */
  readonly fenced: ReadonlyMap<string, { readonly problem: string | null }>;
  /** The result of the latest survey. A failed survey is retried for as long as the passes keep requesting it. */
  readonly survey: ({ readonly id: string } & Survey) | null;
  /** The final result of the latest `archiveFile` request. */
  readonly archivedFile: { readonly id: string; readonly problem: string | null } | null;
  /** The latest answer of the old cluster of a move, to whichever request. */
  readonly old?: OldAnswer | undefined;
  readonly proxies: readonly MovingProxy[];
}

export const NO_RESULTS: RecoveryObservation = {
  addresses: new Map(),
  power: new Map(),
  fenced: new Map(),
  survey: null,
  archivedFile: null,
  proxies: [],
};
