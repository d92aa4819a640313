import { execFile } from 'node:child_process';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type EtcdBinary, restoreProgram } from '../test/real-etcd/binaries.ts';
import type { Timing } from './harness.ts';
import { clientUrl, createManualMembers, type ManualMember, untilHealthyMember } from './manual-members.ts';
import { untilWritten } from './timed-cluster.ts';

const execute = promisify(execFile);

export interface Baselines {
  /** What no recovery can do without: three durable copies, their checksums, and the start of etcd. */
  readonly plainTools: Timing;
  /** The procedure that etcd documents. */
  readonly etcdutl: Timing;
}

/** Starts three members from a snapshot file, using nothing of etcd-mesos. The baselines share the time of the start. */
export async function recoverByHand(binary: EtcdBinary, snapshot: string): Promise<Baselines> {
  const etcdutl = restoreProgram(binary);
  if (etcdutl === null) throw new Error(`no snapshot restore tool found next to ${binary.path}`);
  const {
    members,
    createMember,
    restore: restoreMember,
    start,
    close,
  } = await createManualMembers(binary.path);
  const databaseOf = (member: ManualMember): string => join(member.directory, 'member/snap/db');
  const sourceOf = (member: ManualMember): string => `${member.directory}.db`;
  const timed = async (step: string, work: (member: ManualMember) => Promise<unknown>): Promise<Step> => {
    const startMs = performance.now();
    await Promise.all(members.map(work));
    return [step, (performance.now() - startMs) / 1000];
  };
  try {
    while (members.length < 3) members.push(await createMember());
    const restore = await timed('snapshot restore', (member) => restoreMember(member, etcdutl, snapshot));
    for (const member of members) await rename(databaseOf(member), sourceOf(member));
    await execute('sync', members.map(sourceOf));
    const copy = await timed('copy and checksum', async (member) => {
      const database = databaseOf(member);
      await execute('cp', ['--reflink=never', sourceOf(member), database]);
      await Promise.all([execute('sync', [database]), execute('openssl', ['dgst', '-sha256', database])]);
    });
    const serve = await timed('start', async (member) => {
      start(member, 'restored');
      await untilHealthyMember(member);
      if (member === members[0]) await untilWritten(clientUrl(member));
    });
    return { plainTools: timingOf([copy, serve]), etcdutl: timingOf([restore, serve]) };
  } finally {
    await close();
  }
}

type Step = Timing['steps'][number];

function timingOf(steps: readonly Step[]): Timing {
  return { seconds: steps.reduce((sum, [, seconds]) => sum + seconds, 0), steps };
}
