export interface ArchiverLimits {
  /** How long to batch revisions before writing them. Use 0 only if the archive store supports appending. */
  readonly segmentMs: number;
  /** A batch is written immediately once it reaches this size. */
  readonly batchBytesMax: number;
  /** The size of the memory buffer. When the buffer is full, entries spill to disk or the watch is paused. */
  readonly waitingBytesMax: number;
  /** A backlog of fewer revisions is always replayed. */
  readonly backlogMin: number;
  /** The segment size at which the log writer stops appending and starts a new segment. */
  readonly segmentBytesMax: number;
  /** The segment age at which the log writer stops appending and starts a new segment. */
  readonly segmentAgeMsMax: number;
  /** The maximum interval between proofs (recorded HashKV results). */
  readonly proofMs: number;
  /** How long a new archiver waits before it makes up for a missed test restore. Repairs of the cluster come first. */
  readonly testCatchUpMs: number;
  /** How often to check whether etcd's users or roles have changed. */
  readonly authMs: number;
  /** A full backup is due once the log has grown by this many bytes. `null` disables the limit. */
  readonly logBytesPerFull: number | null;
  /** The store is considered unavailable if it has not responded within this time. */
  readonly silenceMsMax: number;
}

export const ARCHIVER_LIMITS: ArchiverLimits = {
  segmentMs: 1000,
  batchBytesMax: 4 * 1024 * 1024,
  waitingBytesMax: 64 * 1024 * 1024,
  backlogMin: 3_000,
  segmentBytesMax: 64 * 1024 * 1024,
  segmentAgeMsMax: 10 * 60 * 1000,
  proofMs: 5 * 60 * 1000,
  testCatchUpMs: 60 * 1000,
  authMs: 5 * 1000,
  logBytesPerFull: 1024 * 1024 * 1024,
  silenceMsMax: 10 * 1000,
};
