/*
 * What a proxy says about itself when it asks a scheduler for the endpoints. That request needs no token, because a
 * proxy without a valid one must be heard too. So a report has no free text but a user's name, and no data
 * depends on it: a false one can at most keep a cut-over from starting, or fail the requests that it claims to hold.
 */

/** Has the proxy's random ID. If the proxy cannot serve, a space and a {@link CutOffCause} follow. */
export const PROXY_REPORT_HEADER = 'x-etcd-mesos-proxy';

export type CutOffCause =
  | 'no-token'
  | 'no-certificate'
  | 'no-member'
  | 'client-ports'
  | 'other-origin'
  | 'other-cluster'
  | 'no-socket'
  | 'locked-out';

export interface ProxyReport {
  readonly id: string;
  /** A later release may have other causes. */
  readonly cause: string | null;
}

export function encodeProxyReport(id: string, cause: CutOffCause | null): string {
  return cause === null ? id : `${id} ${cause}`;
}

export function parseProxyReport(header: string | undefined): ProxyReport | null {
  const [, id, cause = null] = /^([\w-]{1,64})(?: ([a-z-]{1,32}))?$/.exec(header ?? '') ?? [];
  return id === undefined ? null : { id, cause };
}

/** The etcd user, beside the cause `locked-out`. A scheduler of release 0.10 would ignore a report with more fields. */
export const PROXY_USER_HEADER = 'x-etcd-mesos-proxy-user';

/** Returns `null` for a name that a report cannot hold. That in an old cluster's certificate can be any text. */
export function reportableUser(name: string | null | undefined): string | null {
  return /^[\w.@:-]{1,64}$/.exec(name ?? '')?.[0] ?? null;
}

/** Sent beside the report while the proxy follows the old cluster of a move. */
export const MOVE_REPORT_HEADER = 'x-etcd-mesos-proxy-move';

export interface MoveReport {
  readonly connections: number;
  /** The ID of the hold, once no request is on its way any more. */
  readonly held: string | null;
  /** `own-tls` or `no-new-member`. */
  readonly obstacle: string | null;
}

export function encodeMoveReport({ connections, held, obstacle }: MoveReport): string {
  return `${connections};${held ?? ''};${obstacle ?? ''}`;
}

export function parseMoveReport(header: string | undefined): MoveReport | null {
  const [, count, held = null, obstacle = null] =
    /^(\d{1,9});([0-9a-f]{1,16})?;([a-z-]{1,32})?$/.exec(header ?? '') ?? [];
  return count === undefined ? null : { connections: Number(count), held, obstacle };
}

/** A header of its own, because a scheduler of release 0.6 ignores a move report with more fields. */
export const MOVE_DETAILS_HEADER = 'x-etcd-mesos-proxy-rehearsal';

/** A proxy has read from every member of this rehearsal's cluster. */
export interface TrialRead {
  readonly id: string;
  /** The name in its certificate. */
  readonly user: string | null;
  /** Whether its clients may do there all that they may in the old cluster. */
  readonly keepsRights: boolean;
}

export interface MoveDetails {
  /** The calls that wait on purpose, as for a lock. */
  readonly waitingCalls: number;
  /** The gRPC streams of watches and keep-alives. */
  readonly streams: number;
  readonly read: TrialRead | null;
}

export function encodeMoveDetails({ waitingCalls, streams, read }: MoveDetails): string {
  const trial = read === null ? [] : [read.id, read.keepsRights ? 'same' : 'fewer', read.user ?? ''];
  return [waitingCalls, streams, ...trial].join(';');
}

export function parseMoveDetails(header: string | undefined): MoveDetails | undefined {
  const [, calls, streams, id, rights, user = null] =
    /^(\d{1,9});(\d{1,9})(?:;([\w-]{1,64});(same|fewer);([\w.@:-]{1,64})?)?$/.exec(header ?? '') ?? [];
  if (calls === undefined) return undefined;
  const read = id === undefined ? null : { id, user, keepsRights: rights === 'same' };
  return { waitingCalls: Number(calls), streams: Number(streams), read };
}
