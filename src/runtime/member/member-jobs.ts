import path from 'node:path';
import type { FileVolume } from '../../member/file-volume.ts';
import type { JobWork } from '../../member/recovery/job-runner.ts';
import { createJobWork } from '../../member/recovery/job-work.ts';
import type { SupervisorOptions } from '../../member/supervisor.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createMembersHttp } from '../http/members-http.ts';
import { keepNewSpaceSmall } from '../machine/new-space.ts';
import { createFileRecoveryDisk } from './file-recovery-disk.ts';

/**
 * Sets up disk and network access for a supervisor's recovery jobs. This module is imported when the first job runs.
 */
export function createMemberJobs(options: SupervisorOptions, volume: FileVolume): JobWork {
  // Save memory, because jobs stream the whole database and share the task's memory limit with etcd.
  keepNewSpaceSmall();
  const { launch, clock, processes, etcdVersion, workDirectory, environment } = options;
  const { etcdBinary, slot } = launch;
  // Make the path absolute, because a salvage runs etcd in another working directory.
  const program = etcdBinary.includes('/') ? path.resolve(workDirectory, etcdBinary) : etcdBinary;
  const etcd = { program, env: environment, quotaBytes: launch.etcd.quotaBytes };
  const disk = createFileRecoveryDisk({ volume, slot, etcd, etcdMinor: etcdVersion.minor, processes, clock });
  const http = createHttpTransport();
  return createJobWork({
    disk,
    http,
    members: createMembersHttp(http),
    clock,
    launch,
    etcdVersion: etcdVersion.text,
  });
}
