import { fillWorkFile, WorkFileError } from '../../backup/bolt/fill-work-file.ts';
import { buildDataFile } from '../../backup/recovery/build.ts';
import type { BuildPorts } from '../../backup/recovery/build-ports.ts';
import { examineDisk } from '../../backup/recovery/examine.ts';
import { SalvageError } from '../../backup/recovery/salvage-error.ts';
import { UnusableSourceError } from '../../backup/recovery/unusable-source.ts';
import { gatewayArchive, openGatewaySnapshot } from '../../backup/store/gateway-client.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { type Launch, peerUrlOf } from '../../protocol/launch.ts';
import type { Members } from '../../protocol/members-port.ts';
import { TRIAL_ALARM } from '../../protocol/record/move.ts';
import { downloadDataFile } from '../../protocol/recovery/download.ts';
import type { DataFile, Job, JobResult, TrialJob } from '../../protocol/recovery/jobs.ts';
import type { MemberCredentials } from '../credentials.ts';
import { setupOf } from '../etcd-command.ts';
import { RECOVERY_LAYOUT } from '../volume.ts';
import {
  type CheckedFile,
  explainFullDisk,
  noteChecked,
  openDataFile,
  readDataFile,
  requireRoom,
  verifyDataFile,
} from './data-file.ts';
import { DiskFaultError, type JobContext, JobError, type JobWork } from './job-runner.ts';
import { readOwnLog } from './read-log.ts';
import type { DraftJob, OpenDataFile, RecoveryDisk } from './recovery-disk.ts';
import { withWriteBehind } from './write-behind.ts';

export interface JobWorkOptions {
  readonly disk: RecoveryDisk;
  readonly members: Pick<Members, 'dataFile'>;
  /** Used to read the archive and the initial snapshot through the scheduler. */
  readonly http: HttpTransport;
  readonly clock: Clock;
  readonly launch: Launch;
  readonly credentials?: MemberCredentials;
  /** The version of this member's etcd, such as `3.5.16`. */
  readonly etcdVersion: string;
}
/** What one job leaves for the next. A restart forgets it. */
interface Memory {
  checked: CheckedFile | null;
}
type Run = JobWorkOptions & JobContext & { readonly memory: Memory };
type FilePorts = Pick<BuildPorts, 'salvage' | 'emptyFile' | 'onProgress' | 'signal'>;

export function createJobWork(options: JobWorkOptions): JobWork {
  const memory: Memory = { checked: null };
  return {
    readDataFile: () => readDataFile(options.disk),
    async run(job, context) {
      try {
        return await runJob(job, { ...options, ...context, memory });
      } catch (error) {
        const isDamaged = error instanceof SalvageError && error.code === 'damaged';
        if (isDamaged || error instanceof UnusableSourceError) {
          const advice = error.hint === undefined ? '' : `. ${error.hint}`;
          throw new JobError('unusable', describeError(error) + advice);
        }
        if (error instanceof WorkFileError || hasCode(error, 'EIO', 'EROFS'))
          throw new DiskFaultError('failed', describeError(error));
        throw explainFullDisk(error, 0);
      }
    },
  };
}

async function runJob(job: Job, run: Run): Promise<JobResult> {
  switch (job.kind) {
    case 'read-log':
      return { kind: job.kind, log: await readOwnLog(run.disk, run.volume.known, run.signal) };
    case 'build':
      return {
        kind: job.kind,
        file: await withNewDataFile(
          run,
          async (ports) => await build(job, run, ports),
          earlierDataOf(job)?.epoch,
        ),
      };
    case 'fetch':
      await withNewDataFile(run, async (ports) => await download(job, run, ports));
      return { kind: job.kind, sha256: job.sha256 };
    case 'write-draft':
      await writeDraft(job, run);
      return { kind: job.kind };
    case 'trial':
      return await runTrial(job, run);
    case 'examine': {
      const found = await withNewDataFile(
        run,
        async (ports) => await examineDisk(BigInt(job.afterRevision), ports),
      );
      return { kind: job.kind, found: { ...found, snapshot: RECOVERY_LAYOUT.dataFile } };
    }
  }
}

function earlierDataOf({
  source,
}: Extract<Job, { kind: 'build' }>): { epoch: number; clusterId: string } | null {
  return source.kind === 'earlier-disk' ? source : null;
}

/**
 * Deletes all earlier work files and lets `write` create the data file. A failed job leaves no files behind.
 * @param epoch the epoch whose data is salvaged
 */
async function withNewDataFile<T>(
  run: Run,
  write: (ports: FilePorts) => Promise<T>,
  epoch: number | undefined = run.volume.known.identity?.epoch,
): Promise<T> {
  const { disk, volume, signal } = run;
  const current: { file: OpenDataFile | null; remainingBytes: number } = { file: null, remainingBytes: 0 };
  const close = async (): Promise<void> => {
    await current.file?.close();
    current.file = null;
  };
  const ports: FilePorts = {
    signal,
    onProgress: (progress) => {
      current.remainingBytes = (progress.totalBytes ?? 0) - progress.doneBytes;
      run.onProgress(progress);
    },
    emptyFile: async () => {
      await close();
      current.file = withWriteBehind(await disk.createFile());
      return current.file;
    },
    salvage: async (extent, base = 'database') => {
      if (epoch === undefined) throw new JobError('unusable', 'the volume holds no data');
      await close();
      const { committedRevision } = await disk.salvage(epoch, extent, base, ports);
      current.file = withWriteBehind(await openDataFile(disk));
      return { file: current.file, committedRevision };
    },
  };
  run.memory.checked = null;
  await volume.removeWorkFiles();
  try {
    const result = await write(ports);
    await current.file?.sync();
    return result;
  } catch (error) {
    await volume.removeWorkFiles();
    throw explainFullDisk(error, current.remainingBytes);
  } finally {
    await close();
  }
}

async function build(job: Extract<Job, { kind: 'build' }>, run: Run, ports: FilePorts): Promise<DataFile> {
  const { clock, signal } = run;
  const { epoch = 0, clusterId = null } = earlierDataOf(job) ?? run.volume.known.identity ?? {};
  const gateway = { transport: run.http, clock, access: accessOf(run) };
  const file = await buildDataFile(job, {
    ...ports,
    archive: gatewayArchive(gateway),
    initialSnapshot: async () => await openGatewaySnapshot(gateway, signal),
    disk: clusterId === null ? null : { epoch, clusterId },
    etcdVersion: run.etcdVersion,
    quotaBytes: run.launch.etcd.quotaBytes,
    nowMs: gateway.access.sentAtMs,
  });
  run.memory.checked = await noteChecked(file.sha256, run);
  return file;
}

async function download(job: Extract<Job, { kind: 'fetch' }>, run: Run, ports: FilePorts): Promise<void> {
  requireRoom(job.sizeBytes, await run.disk.freeBytes());
  const chunks = downloadDataFile(run, { ...job, ticket: accessOf(run).ticket }, run.signal);
  // A bad disk that showed only at `write-draft` would cost all members their attempt.
  await fillWorkFile(
    await ports.emptyFile(),
    chunks,
    (doneBytes) =>
      ports.onProgress({ step: 'downloading the data file', doneBytes, totalBytes: job.sizeBytes }),
    run.signal,
  );
  run.memory.checked = await noteChecked(job.sha256, run);
}

async function writeDraft(job: DraftJob, run: Run): Promise<void> {
  const { disk, volume, launch } = run;
  const { epoch, attempt, token, sha256, firstIndex } = job;
  const { draft } = volume.known.recovery;
  // The draft may already exist, because a supervisor forgets its completed jobs when it restarts.
  if (draft?.epoch === epoch && draft.attempt === attempt && draft.token === token && draft.sha256 === sha256)
    return;
  const peerUrl = peerUrlOf({ ...launch, tls: setupOf(run.credentials) });
  if (!job.members.some((member) => member.name === launch.slot && member.peerUrl === peerUrl)) {
    throw new JobError('unusable', `the new member list does not include ${launch.slot} at ${peerUrl}`);
  }
  await verifyDataFile(sha256, run.memory.checked, run);
  await volume.markDraft({
    epoch,
    attempt,
    token,
    sha256,
    ...(firstIndex && { firstIndex }),
    ...(await disk.writeDraft(job)),
  });
}

async function runTrial(job: TrialJob, run: Run): Promise<never> {
  await verifyDataFile(job.sha256, run.memory.checked, run);
  return await run.runTrial(job, await run.disk.writeTrial(job, TRIAL_ALARM), run);
}

function accessOf({ access }: JobContext): NonNullable<JobContext['access']> {
  if (access === undefined) throw new JobError('failed', 'the order contains no ticket');
  return access;
}
