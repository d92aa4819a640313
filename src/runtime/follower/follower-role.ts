import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { withForgottenCopy } from '../../archiving/forgotten-place.ts';
import type { Finding } from '../../assessment/problems.ts';
import { isKeyError } from '../../backup/errors.ts';
import { BUILD_ID, VERSION } from '../../base/build.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import { option, readHint, readMessage, sentences } from '../../base/message.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { createHistoryClient } from '../../etcd/history-client.ts';
import { ETCD_QUOTA_DEFAULT_BYTES } from '../../etcd/quota.ts';
import type { WrapSocket } from '../../etcd/wrapped-socket.ts';
import { Follower } from '../../follower/follower.ts';
import type { FollowerOptions, FollowerState } from '../../follower/follower-ports.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import type { ResolvedFollowOptions } from '../../protocol/options/follower-rules.ts';
import { findForgotten, type Locations, locationsInUse } from '../../protocol/options/forgotten-locations.ts';
import { type BackupDisk, diskWarningsOf, watchBackupDisks } from '../archive/backup-disks.ts';
import { createKeyFiles } from '../archive/new-archive-key.ts';
import { createArchiveAccess } from '../archive/scheduler-archive.ts';
import { batchReads, READ_PAUSE_MS } from '../http/batch-reads.ts';
import { probeEtcd } from '../http/etcd-probe.ts';
import { type ExternalEtcd, openExternalEtcd } from '../http/external-etcd.ts';
import { createLogger } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import { plainArchiveWarnings } from '../open-defaults.ts';
import { admitDoubts } from '../option-doubts.ts';
import { StartError } from '../start-error.ts';
import { openFileStateStore } from '../state/file-state-store.ts';
import { startFollowerServer } from './follower-server.ts';
import { loadFollowerState, usedLocationsIn } from './follower-state.ts';
import type { FollowerTerminal } from './follower-terminal.ts';
import { openKeyFiles } from './key-files.ts';
import { admitArchive } from './new-archive.ts';
import { createOtherClocks } from './other-clocks.ts';

interface Parts {
  readonly options: FollowOptions;
  readonly etcd: ExternalEtcd;
  readonly clock: Clock;
  readonly log: Logger;
  readonly terminal: FollowerTerminal | undefined;
}

/** Each look at etcd's users goes through its Raft log. */
const AUTH_MS = 15_000;
const PROBE_AGAIN_MS = 2_000;
/** Whoever has set a shorter `--archive-segment-interval` would notice the pauses between reads. */
const BATCHING_SEGMENT_MS_MIN = 10 * READ_PAUSE_MS;

/** Runs `etcd-mesos backup follow` until `signal` aborts. Use `exitCodeOf` to map a rejection to an exit code. */
export async function runFollower(
  resolved: ResolvedFollowOptions,
  signal: AbortSignal,
  terminal?: FollowerTerminal,
): Promise<void> {
  const { options, warnings, doubts } = resolved;
  const clock = createSystemClock();
  const mistakes = admitDoubts(doubts);

  const log = terminal?.log ?? createLogger({ level: options.logLevel });
  log.info('follower starts', { version: VERSION, build: BUILD_ID, node: process.version, pid: process.pid });
  for (const warning of [...warnings, ...mistakes]) log.warn('option', { warning });

  await connectAndServe({ options, clock, log, terminal }, signal);
  log.info('follower stopped');
}

async function connectAndServe(parts: Omit<Parts, 'etcd'>, signal: AbortSignal): Promise<void> {
  const etcd = await openExternalEtcd(parts.options, parts.clock, parts.log);
  try {
    await serve({ ...parts, etcd }, signal);
  } catch (error) {
    if (error !== signal.reason) throw error;
  } finally {
    await etcd.close();
  }
}

async function serve(parts: Parts, signal: AbortSignal): Promise<void> {
  const { options, etcd, clock, log } = parts;
  await createKeyFiles(await admitArchive(options, clock), options, { clock, log });
  const access = await createAccess(parts);
  const keyFiles = await openKeyFiles([options.archiveKeyFile, options.archiveCopyKeyFile], clock, log);
  const store = await openFileStateStore(options.stateDir);

  const stop = new AbortController();
  const watching = keyFiles.watch(stop.signal);
  const diskFindings = watchDisks(parts, stop.signal);
  const findings = (): readonly Finding[] => [
    ...plainArchiveWarnings(options),
    ...keyFiles.warnings(),
    ...diskFindings(),
  ];

  try {
    const ids = createSystemIds();
    const stored = await loadFollowerState(store, options.stateDir, ids);
    const used = usedLocationsIn(stored.state, options);
    const follower = new Follower({
      ...stored,
      state: await noteLocations(stored, locationsInUse(options, used), log),
      access: withForgottenCopy(access, findForgotten(options, used)),
      endpoints: etcd.urls,
      connect: (url) => createHistoryClient(etcd.currentEndpoint(url), clock),
      readOtherClocks: createOtherClocks(etcd, access, clock),
      hostName: hostname(),
      ids,
      clock,
      log,
    });

    const server = await startFollowerServer(follower, options, { store, findings, clock, log });
    parts.terminal?.observe({ ...server, facts: () => follower.facts() });
    await follow(follower, parts, signal).finally(() => server.close());
  } finally {
    stop.abort();
    await Promise.all([watching, store.close()]);
  }
}

/** A follower without an archive saves nothing yet, because a stored state is taken for the sign of one. */
async function noteLocations(
  { state, saveState }: Pick<FollowerOptions, 'state' | 'saveState'>,
  locations: Locations,
  log: Logger,
): Promise<FollowerState> {
  const noted = { ...state, locations };
  if (state.archive === null || isDeepStrictEqual(state, noted)) return noted;

  // A full disk must not stop the backups.
  await saveState(noted).catch((error: unknown) =>
    log.error('cannot save the follower’s state', { problem: describeError(error) }),
  );
  return noted;
}

/** A first start on an empty mount point makes an archive on this host's own disk, and nothing else would show that. */
function watchDisks({ options, clock, log }: Parts, signal: AbortSignal): () => readonly Finding[] {
  let findings: readonly Finding[] = [];

  const onDisks = (disks: readonly BackupDisk[]): void => {
    const known = new Set(findings.map(({ code }) => code));
    findings = diskWarningsOf(disks, 'follower');
    for (const { code, message } of findings) {
      if (!known.has(code)) log.warn('check the paths and the mounts', { problem: String(message) });
    }
  };
  void watchBackupDisks({ ...options, rehearseInto: null }, clock, onDisks, signal);
  return () => findings;
}

async function createAccess({ options, etcd, clock }: Parts): Promise<FollowerOptions['access']> {
  const connector = { etcd: etcd.currentEndpoint, http: etcd.http };
  // etcd may be away now. The quota only caps the default of --archive-full-after.
  const upkeep = { ...options, quotaBytes: ETCD_QUOTA_DEFAULT_BYTES, authMs: AUTH_MS };
  const mayBatch = options.archiveSegmentIntervalMs >= BATCHING_SEGMENT_MS_MIN;
  const wrapWatchSocket: WrapSocket | undefined = mayBatch
    ? (socket) => batchReads(socket, clock)
    : undefined;
  const access = await createArchiveAccess({ ...upkeep, wrapWatchSocket }, clock, connector);

  return { ...access, takesOverEpoch: options.takeOverEpoch };
}

/** If etcd is away, the follower checks the archive meanwhile. A wrong option for etcd still ends it once etcd is back. */
async function follow(follower: Follower, { etcd, clock }: Parts, signal: AbortSignal): Promise<void> {
  let found = await probeEtcd(etcd, clock, signal);

  const ended = new AbortController();
  const within = AbortSignal.any([signal, ended.signal]);
  const running = follower.run(within).catch((error: unknown) => ended.abort(asStartError(error)));
  try {
    while (found.kind === 'away' && !within.aborted) {
      await clock.sleep(PROBE_AGAIN_MS, within);
      found = await probeEtcd(etcd, clock, within);
    }
  } catch (error) {
    ended.abort(error);
  }

  await running;
  ended.signal.throwIfAborted();
}

/** Other commands exit with 1 after these errors. For a service, they are wrong options. */
function asStartError(error: unknown): unknown {
  if (!(error instanceof CodedError)) return error;

  const keyHint = sentences`Set ${option('--archive-key-file')} to the archive’s key, or remove it if the archive has none.`;
  const hint = isKeyError(error) ? keyHint : readHint(error);
  return new StartError('archive-unusable', readMessage(error), { hint });
}
