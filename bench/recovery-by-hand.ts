import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type EtcdBinary, restoreProgram } from '../test/real-etcd/binaries.ts';
import type { Timing } from './harness.ts';
import {
  clientUrl,
  createManualMembers,
  type ManualMember,
  peerUrl,
  untilHealthyMember,
} from './manual-members.ts';
import { PROGRAM } from './scheduler-process.ts';
import { untilWritten } from './timed-cluster.ts';

const execute = promisify(execFile);

/** Restores the archive's first epoch on `founders` members at once, and adds learners until there are three voters. */
export async function recoverByHand(binary: EtcdBinary, archive: string, founders: number): Promise<Timing> {
  const etcdutl = restoreProgram(binary);
  if (etcdutl === null) throw new Error(`no snapshot restore tool found next to ${binary.path}`);
  const { directory, members, createMember, start, grow, close } = await createManualMembers(binary.path);
  const file = join(directory, 'snapshot.db');
  const restore = (member: ManualMember): Promise<unknown> =>
    execute(etcdutl, [
      ...['snapshot', 'restore', file, `--data-dir=${member.directory}`, `--name=${member.name}`],
      `--initial-cluster=${members.map((each) => `${each.name}=${peerUrl(each)}`).join(',')}`,
      `--initial-advertise-peer-urls=${peerUrl(member)}`,
    ]);
  const steps: [string, number][] = [];
  const timed = async (step: string, work: () => Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await work();
    steps.push([step, (performance.now() - startMs) / 1000]);
  };
  try {
    while (members.length < founders) members.push(await createMember());
    await timed('fetch and splice', () =>
      execute(process.execPath, [
        PROGRAM,
        'restore',
        `--archive=${archive}`,
        '--epoch=1',
        `--snapshot-file=${file}`,
      ]),
    );
    await timed('snapshot restore', () => Promise.all(members.map(restore)));
    await timed('start', async () => {
      for (const member of members) start(member, 'restored');
      await Promise.all(members.map(untilHealthyMember));
    });
    while (members.length < 3) await timed(`member ${members.length + 1}`, grow);
    await timed('write', () => untilWritten(clientUrl(members[0] as ManualMember)));
    return { seconds: steps.reduce((sum, [, seconds]) => sum + seconds, 0), steps };
  } finally {
    await close();
  }
}
