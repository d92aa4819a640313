import { tmpdir } from 'node:os';
import path from 'node:path';
import { openBackend } from '../../backup/backend/backend.ts';
import { databaseIn } from '../../backup/backend/snapshot-file.ts';
import { checkVersion } from '../../backup/recovery/suitability.ts';
import { lacksHash } from '../../backup/restore/snapshot-check.ts';
import { describeError } from '../../base/errors.ts';
import { formatBytes } from '../../base/quantities.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import type { EtcdOptions } from '../../protocol/launch.ts';
import { openLocalFile } from '../machine/local-file.ts';
import { type CopyCluster, startCopyCluster } from './copy-cluster.ts';
import { openCopyDirectory } from './copy-directory.ts';
import { CopyError } from './copy-error.ts';
import { chooseEtcd } from './copy-etcd.ts';
import type { Original } from './copy-original.ts';
import { assertRoom, watchRoom } from './copy-room.ts';
import { type CopySource, findSource, type SourceRequest } from './copy-source.ts';

export interface CopyRequest {
  /** If it names neither an archive nor a snapshot, the real cluster's archive is used, if there is one. */
  readonly source: SourceRequest | 'empty';
  readonly original: Original;
  readonly size?: number | undefined;
  readonly etcdBinary?: string | undefined;
  /** Where the copy's private directory is made. Defaults to the system's temporary directory. */
  readonly within?: string | undefined;
}

/** The operator's data in a private directory, from which clusters can be started. */
export interface Copy {
  readonly about: {
    /** For example `the archive s3://bucket/etcd at revision 123 (1.0 GiB)`. */
    readonly source: string;
    readonly hasOwnData: boolean;
    readonly sizeBytes: number;
    readonly size: number;
    readonly etcdVersion: string;
    /** The real cluster's tuning, except that the quota is low enough to be reached. */
    readonly tuning: EtcdOptions;
  };
  /** Aborts with a {@link CopyError} if the disk is about to fill up. */
  readonly signal: AbortSignal;
  /** Starts a cluster with the data, and waits until it is healthy. Close it before starting another one. */
  start(options: { readonly schedulerArgs: readonly string[] }, signal: AbortSignal): Promise<CopyCluster>;
  /** Kills the copy's processes and removes its files. */
  close(): Promise<void>;
}

/** The room that a copy's database has for a drill's own writes. */
const HEADROOM_BYTES = 32 * 1024 ** 2;

/** Rejects with a `CodedError`, and then leaves nothing behind. */
export async function prepareCopy(
  request: CopyRequest,
  { note, signal }: { readonly note: (line: string) => void; readonly signal: AbortSignal },
): Promise<Copy> {
  const { original, within = tmpdir() } = request;
  const ended = new AbortController();
  const limit = AbortSignal.any([signal, ended.signal]);
  const source = request.source === 'empty' ? null : await findSource(request.source, original, limit);
  const running = original.view?.members.find(({ etcdVersion }) => etcdVersion !== null)?.etcdVersion;
  const wanted = running ?? source?.etcdVersion ?? null;
  const etcd = await chooseEtcd(request.etcdBinary, wanted);
  if (wanted !== null && wanted !== etcd.version)
    note(`the drill cluster runs etcd ${etcd.version} instead of ${wanted}`);
  const size = request.size ?? original.view?.size ?? DEFAULT_CLUSTER_SIZE;
  const shapeOf = (sizeBytes: number) => ({ size, sizeBytes, quotaBytes: quotaFor(sizeBytes, original) });

  const directory = await openCopyDirectory(within);
  const close = async (): Promise<void> => {
    ended.abort();
    await directory.remove();
  };
  try {
    await assertRoom(within, shapeOf(source?.sizeBytes ?? 0));
    void watchRoom(within, ended);
    if (source !== null) note(`copying ${source.text} (${formatBytes(source.sizeBytes)})${source.way ?? ''}`);
    const data = source && (await inspect(await source.copyTo(directory.path, note), source, etcd.version));
    const shape = shapeOf(data?.sizeBytes ?? 0);
    // The log after the last full backup may have made the database much larger.
    if (shape.sizeBytes > (source?.sizeBytes ?? 0) + HEADROOM_BYTES) await assertRoom(within, shape);
    const tuning = { ...original.etcd, quotaBytes: shape.quotaBytes };
    // The data may hold secrets, whether or not its cluster is closed, and loopback is open to every local user.
    const isClosed = data !== null || original.view?.tls?.wanted === 'required';
    let starts = 0;
    return {
      about: {
        ...shape,
        source: data?.text ?? 'an empty cluster',
        hasOwnData: source?.hasOwnData === true,
        etcdVersion: etcd.version,
        tuning,
      },
      signal: ended.signal,
      start: async ({ schedulerArgs }, starting) => {
        starts += 1;
        const home = { ...directory, path: path.join(directory.path, String(starts)) };
        const plan = {
          home,
          size,
          tuning,
          isClosed,
          schedulerArgs,
          etcd: etcd.path,
          snapshot: data?.file ?? null,
        };
        return await startCopyCluster(plan, AbortSignal.any([starting, ended.signal]));
      },
      close,
    };
  } catch (error) {
    const reason: unknown = limit.aborted ? limit.reason : error;
    await close();
    throw reason;
  }
}

function quotaFor(sizeBytes: number, { etcd }: Original): number {
  const lowered = Math.min(etcd.quotaBytes, Math.ceil(1.5 * sizeBytes) + HEADROOM_BYTES);
  return Math.max(lowered, sizeBytes + HEADROOM_BYTES / 2);
}

async function inspect(file: string, source: CopySource, etcdVersion: string) {
  const opened = await openLocalFile(file);
  try {
    const { sizeBytes } = opened;
    const backend = await openBackend(lacksHash(sizeBytes) ? opened : databaseIn(opened));
    await checkVersion(backend, etcdVersion);
    const text = `${source.text} at revision ${backend.revision} (${formatBytes(sizeBytes)})`;
    return { file, sizeBytes, text };
  } catch (cause) {
    throw new CopyError('source-unreadable', `${source.text} cannot be used: ${describeError(cause)}`, {
      cause,
      hint: 'Check the data, and set --etcd-binary to the etcd version that wrote it.',
    });
  } finally {
    await opened.close();
  }
}
