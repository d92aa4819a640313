import path from 'node:path';
import type { HttpTransport } from '../../base/ports.ts';
import { setupOf } from '../../member/etcd-command.ts';
import type { FileCredentials } from '../../member/file-credentials.ts';
import type { FileVolume } from '../../member/file-volume.ts';
import type { JobWork } from '../../member/recovery/job-runner.ts';
import { createJobWork } from '../../member/recovery/job-work.ts';
import type { SupervisorOptions } from '../../member/supervisor.ts';
import { createConnector, overTls } from '../http/connector.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { collectBuffersYoung, keepNewSpaceSmall } from '../machine/new-space.ts';
import { createFileRecoveryDisk } from './file-recovery-disk.ts';

/**
 * Sets up disk and network access for a supervisor's recovery jobs. This module is imported when the first job runs.
 */
export function createMemberJobs(
  options: SupervisorOptions,
  volume: FileVolume,
  credentials: FileCredentials,
): JobWork {
  // Save memory, because jobs stream the whole database and share the task's memory limit with etcd.
  keepNewSpaceSmall();
  collectBuffersYoung();
  const { launch, clock, processes, etcdVersion, workDirectory, environment } = options;
  const { etcdBinary, slot } = launch;
  // Make the path absolute, because a salvage runs etcd in another working directory.
  const program = etcdBinary.includes('/') ? path.resolve(workDirectory, etcdBinary) : etcdBinary;
  const etcd = { program, env: environment, quotaBytes: launch.etcd.quotaBytes };
  const disk = createFileRecoveryDisk({ volume, slot, etcd, etcdMinor: etcdVersion.minor, processes, clock });
  return createJobWork({
    disk,
    http: transportToScheduler(credentials),
    members: createConnector({ identity: credentials.clientIdentity }).members,
    credentials,
    clock,
    launch,
    etcdVersion: etcdVersion.text,
  });
}

/** A member that has certificates reads the archive only over HTTPS. The scheduler's port serves both schemes. */
function transportToScheduler(credentials: FileCredentials): HttpTransport {
  let current: { readonly name: string; readonly transport: HttpTransport } | null = null;
  return {
    async request(request) {
      const ca = setupOf(credentials).stage === 'open' ? null : (credentials.clientIdentity()?.ca ?? null);
      // An advertised `https` URL may lead to a server with the operator's own certificate.
      const isUpgraded = ca !== null && request.url.startsWith('http:');
      const name = `${isUpgraded} ${ca}`;
      if (current?.name !== name)
        current = { name, transport: createHttpTransport(isUpgraded ? { clusterCa: ca } : { ca }) };
      return await current.transport.request(isUpgraded ? overTls(request) : request);
    },
  };
}
