import { CodedError } from './errors.ts';

/*
 * Interfaces to the operating system and the network. Each interface has a real implementation (`src/runtime`) and a
 * simulated one (`test/sim`). Both must pass the same contract tests (`test/contract`).
 */

/** Use wall-clock time for displayed and stored timestamps, and monotonic time for durations and timeouts. */
export interface Clock {
  /** Milliseconds since 1970. May jump forwards and backwards. */
  wallMs(): number;
  /** Milliseconds since an unspecified start. Never decreases. */
  monotonicMs(): number;
  /** A total that grows with the monotonic time in which this process does not run. See `runningClock`. */
  readonly pausedMs?: () => number;
  /**
   * Resolves after `durationMs` (0 … 2^31-1) of monotonic time, or when `signal` aborts. It never rejects, so the
   * caller has to check the signal.
   */
  sleep(durationMs: number, signal?: AbortSignal): Promise<void>;
}

/** A source of random numbers for jitter and random selection. Do not use it for secrets. */
export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number;
}

export interface Ids {
  /** A new lower-case UUID. */
  uuid(): string;
}

/** Writes one log line per event. `event` must be a constant lower-case string. Put variable data in `fields`. */
export interface Logger {
  debug(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
  /** A logger that adds `fields` to every line. */
  child(fields: LogFields): Logger;
}
export type LogFields = Readonly<Record<string, unknown>>;

/** An HTTP client that supports long-lived streaming responses, such as a Mesos master's event stream. */
export interface HttpTransport {
  /**
   * Resolves when the response headers arrive, or rejects with an `HttpTransportError`. Does not follow redirects. If
   * `signal` aborts before the headers arrive, the promise rejects. If it aborts later, reading the body throws.
   */
  request(request: HttpRequest): Promise<HttpResponse>;
}
export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE' | 'OPTIONS';
  /** An absolute URL, including the scheme. */
  readonly url: string;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
}
export interface HttpResponse {
  readonly status: number;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /**
   * The body can be read only once. Reading throws an `HttpTransportError` if the connection breaks. Stopping the
   * iteration early closes the connection.
   */
  readonly body: AsyncIterable<Uint8Array>;
}

/** Stores the cluster record using compare-and-set. Also stores a few small append-only logs. */
export interface StateStore {
  /** Returns `null` if nothing is stored. Rejects with a `StateStoreError` if the stored data cannot be read. */
  load(): Promise<StoredState | null>;
  /**
   * Resolves with the new version once the data is durable. Pass `null` as `expectedVersion` for the first save.
   * Rejects with code `conflict` if another process has changed the stored version. Rejects with code `too-large` if
   * the record exceeds the size limit.
   */
  save(bytes: Uint8Array, expectedVersion: string | null): Promise<string>;
  /**
   * Appends an entry to a log. Each log keeps its newest {@link LOG_ENTRIES_MAX} entries. Rejects with code `too-large`
   * if the JSON-encoded entry exceeds {@link LOG_ENTRY_BYTES_MAX} bytes.
   */
  append(kind: LogKind, entry: string): Promise<void>;
  /** Returns the log entries, oldest first. */
  read(kind: LogKind): Promise<readonly string[]>;
  /** Deletes the record and the logs, so that the next {@link load} returns `null`. This call is idempotent. */
  clear(): Promise<void>;
}
export interface StoredState {
  readonly bytes: Uint8Array;
  readonly version: string;
}
export const LOG_KINDS = [
  'recoveries',
  'plans',
  'audit',
  'drills',
  'timeline',
  'comparisons',
  'owners',
  'catalogues',
  'locations',
] as const;
export type LogKind = (typeof LOG_KINDS)[number];
export const LOG_ENTRIES_MAX = 200;
export const LOG_ENTRY_BYTES_MAX = 64 * 1024;

/** What an uninstall leaves beside the state. `StateStore.clear` keeps it. All methods reject with a `StateStoreError`. */
export interface UninstallNote {
  /** The file or node, for messages. */
  readonly place: string;
  /** Returns `null` if there is no note. */
  load(): Promise<Uint8Array | null>;
  /** Replaces the note atomically, and resolves once it is durable. */
  save(bytes: Uint8Array): Promise<void>;
  /** This call is idempotent. */
  remove(): Promise<void>;
}

/** Elects the active scheduler. */
export interface Leadership {
  /**
   * Resolves when this process becomes the active scheduler, or rejects if `signal` aborts. This method can be called
   * again after the term has ended.
   */
  lead(signal: AbortSignal): Promise<LeadershipTerm>;
  /** Returns the last known API base URL of the active scheduler, or `null` if no scheduler is active. */
  leaderUrl(): string | null;
}
/** The period during which this process is the active scheduler. */
export interface LeadershipTerm {
  /** Aborts as soon as another scheduler could have become active. Do not start any new work after the abort. */
  readonly over: AbortSignal;
  /**
   * Uses the clock to check that this scheduler's term is still valid. Call this immediately before any action that
   * only the active scheduler may take. The {@link over} signal is not enough, because it fires late if the process was
   * suspended.
   */
  holds(): boolean;
  /** Ends the term, so that a standby can take over without waiting for the session to expire. */
  resign(): Promise<void>;
}

export interface Processes {
  /** Resolves once the process is running. Rejects with a `ProcessError` if the process cannot be started. */
  start(spec: ProcessSpec): Promise<RunningProcess>;
}
export interface ProcessSpec {
  readonly command: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** The descriptor of an open file, which the process can read as {@link INHERITED_FILE}. */
  readonly inherited?: number | undefined;
  /** Called for each line of stdout and stderr. Lines exclude the newline and are truncated to 64 KiB. */
  readonly onLine?: (line: string, stream: 'stdout' | 'stderr') => void;
}
export const INHERITED_FILE = '/proc/self/fd/3';
export interface RunningProcess {
  readonly pid: number;
  /** Resolves once the process has exited and been reaped. */
  readonly exit: Promise<ProcessExit>;
  /** Does nothing if the process has already exited. */
  signal(signal: 'SIGTERM' | 'SIGKILL' | 'SIGQUIT'): void;
}
export interface ProcessExit {
  /** The exit code, or `null` if the process was killed by a signal. */
  readonly code: number | null;
  readonly signal: string | null;
}

/** `untrusted` means that the server's certificate is invalid. `malformed` means that the response is not HTTP. */
export class HttpTransportError extends CodedError<
  'connect-failed' | 'untrusted' | 'connection-lost' | 'malformed' | 'aborted'
> {}
/** Thrown if the record cannot be read or saved. `conflict` means that another process changed the record. */
export class StateStoreError extends CodedError<
  'conflict' | 'unreadable' | 'corrupt' | 'unavailable' | 'too-large'
> {}
/** Thrown if a program cannot be started. */
export class ProcessError extends CodedError<'not-found' | 'not-executable' | 'start-failed'> {}
