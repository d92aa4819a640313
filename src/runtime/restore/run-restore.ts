import path from 'node:path';
import { minorOf, openBackend } from '../../backup/backend/backend.ts';
import { isFollowed } from '../../backup/follow/follower-names.ts';
import { membersIn } from '../../backup/recovery/data-directory.ts';
import { deriveClusterToken } from '../../backup/restore/cluster-token.ts';
import {
  makeDataDirectory,
  type NewDataDirectory,
  type RestoreProgram,
} from '../../backup/restore/data-directory.ts';
import type { EtcdPrograms } from '../../backup/restore/private-etcd.ts';
import { restoreAsRecovery } from '../../backup/restore/recovery-restore.ts';
import { restoreSnapshot, type SnapshotOptions } from '../../backup/restore/restore.ts';
import { onlyReadableBy } from '../../backup/restore/restore-plan.ts';
import type { RestoreReport } from '../../backup/restore/restore-report.ts';
import { restoreBySplice } from '../../backup/restore/splice-restore.ts';
import { formatBytes } from '../../base/quantities.ts';
import { LONG_SCAN_BYTES } from '../../protocol/long-scans.ts';
import { withRestoreErrors } from '../machine/local-work-directory.ts';
import { writeDataDirectory } from '../recovery/write-data-directory.ts';
import { assertAdvertised } from './advertised-urls.ts';
import { findOutputPlace } from './output-place.ts';
import { type OpenOutput, openOutput } from './restore-output.ts';
import {
  assertCanRaise,
  createEtcdHost,
  findEtcdPrograms,
  findRestoreProgram,
  type NamedPrograms,
} from './restore-programs.ts';
import { assertFreeSpace } from './restore-room.ts';

export interface RestoreRequest
  extends Pick<
    SnapshotOptions,
    'archive' | 'plan' | 'method' | 'raiseBy' | 'acceptsMismatch' | 'proofsMax' | 'checkMembers'
  > {
  readonly programs: NamedPrograms;
  readonly output: SnapshotOutput | DataDirectoryOutput;
  /** The owner of the restored files, as `USER` or `USER:GROUP`. Defaults to the destination directory's owner. */
  readonly owner?: string | undefined;
  /** The directory for temporary files, which need twice the space of the full backup. Defaults to the destination. */
  readonly workDirectory?: string | undefined;
  /** Whether to check for sufficient free disk space before starting. */
  readonly checksRoom: boolean;
}
/** A snapshot file in the format of `etcdctl snapshot save`. */
export interface SnapshotOutput {
  readonly kind: 'snapshot';
  readonly file: string;
}
export interface DataDirectoryOutput extends Omit<NewDataDirectory, 'token'> {
  readonly kind: 'data-directory';
  /** By default, several members get a token that stands for their data. */
  readonly token?: string | undefined;
}
export interface RestoreOutcome extends RestoreReport {
  /** The absolute path of the restored file or data directory. */
  readonly output: string;
  /** The program that replayed into the data directory, or for whose etcd version it was written. Otherwise `null`. */
  readonly program: RestoreProgram | null;
  /** Present if the restore has made the cluster token. */
  readonly clusterToken?: string;
  readonly notes: readonly string[];
}

export type RestoreControl = Required<Pick<SnapshotOptions, 'onProgress' | 'signal'>>;

const ETCD_DEFAULT_TOKEN = 'etcd-cluster';
const NO_HASH = `a follower asks etcd for no hash above ${formatBytes(LONG_SCAN_BYTES)}, because that would delay its clients`;

/**
 * Restores an archive into a file or data directory, which must be new or empty. A failed restore leaves nothing
 * behind. Rejects with a `RestoreError`, an `ArchiveError`, an `ArchiveStoreError` or an `EtcdBinaryError`.
 */
export async function restoreTo(
  request: RestoreRequest,
  { onProgress, signal }: RestoreControl,
): Promise<RestoreOutcome> {
  const { archive, output, programs } = request;
  const name = path.resolve(output.kind === 'snapshot' ? output.file : output.directory);
  const place = await findOutputPlace(output.kind, name);
  if (output.kind === 'data-directory') await assertAdvertised(output);
  // A data directory needs no etcdutl. If one is named, the directory is written for that etcd version.
  const isNamed = output.kind === 'data-directory' && programs.etcdutl !== undefined;
  const program = isNamed ? await findRestoreProgram(programs.etcdutl) : null;
  const plan = program === null ? request.plan : await onlyReadableBy(program, request.plan);
  const open = await openOutput(place, request);
  try {
    if (request.checksRoom) await assertFreeSpace(plan, output.kind, open.written);
    const options: SnapshotOptions = {
      ...request,
      plan,
      work: open.work,
      host: createEtcdHost(),
      findPrograms: async () => await findReplayPrograms(request),
      onProgress,
      signal,
    };
    const written =
      output.kind === 'snapshot'
        ? await writeSnapshot(open, options)
        : await writeDirectory(open, options, program, output);

    const notes = [...open.notes];
    const lacksHash = written.proofs.newestAgreeing === null && written.sizeBytes >= LONG_SCAN_BYTES;
    if (lacksHash && isFollowed(archive)) notes.push(NO_HASH);
    return { ...written, output: name, notes };
  } finally {
    await open.close();
  }
}

async function findReplayPrograms({ programs, raiseBy }: RestoreRequest): Promise<EtcdPrograms> {
  const found = await findEtcdPrograms(programs);
  if (raiseBy !== undefined) await assertCanRaise(found.restore);
  return found;
}

type WrittenOutput = Omit<RestoreOutcome, 'output' | 'notes'>;

async function writeSnapshot(open: OpenOutput, options: SnapshotOptions): Promise<WrittenOutput> {
  const { file, report } = await restoreSnapshot(options, restoreBySplice);
  try {
    await open.keepSnapshot(file);
    return { ...report, program: null };
  } finally {
    await file.remove();
  }
}

async function writeDirectory(
  open: OpenOutput,
  options: SnapshotOptions,
  named: RestoreProgram | null,
  output: DataDirectoryOutput,
): Promise<WrittenOutput> {
  const { host, signal } = options;
  const directory = open.newDataDirectory;
  const { file, report } = await restoreSnapshot(options, restoreAsRecovery);
  try {
    const members = membersIn(output.initialCluster);
    const needsToken = output.token === undefined && members.length > 1;
    const clusterToken = needsToken ? await deriveClusterToken({ file, report }) : undefined;
    const token = output.token ?? clusterToken ?? ETCD_DEFAULT_TOKEN;

    // A replayed snapshot may have a format that only etcd's own tool knows.
    const tool = report.method === 'replay' ? (await options.findPrograms()).restore : null;
    if (tool === null) {
      const etcdMinor = named?.minor ?? minorOf(await openBackend(file));
      const founder = { ...output, token, members, etcdMinor };
      const target = { dataDirectory: directory, logDirectory: null };
      await file.close();
      await withRestoreErrors(
        open.written.result,
        async () => await writeDataDirectory({ ...founder, database: file.path, target }),
      );
    } else {
      await file.close();
      await makeDataDirectory(
        tool,
        file.path,
        { ...output, token, directory },
        { processes: host.processes, signal },
      );
    }
    signal.throwIfAborted();
    await open.keepDataDirectory();
    return { ...report, program: tool ?? named, ...(clusterToken !== undefined && { clusterToken }) };
  } finally {
    await file.remove();
  }
}
