import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { glob, open, rm } from 'node:fs/promises';
import path from 'node:path';
import { DrillError } from '../../drills/drill-error.ts';
import type { CopyFaults, Fault, MemberProcess, MemberProcesses } from '../../drills/drill-site.ts';
import { VOLUME_PATH } from '../../framework/tasks/volume-paths.ts';
import type { LocalTask } from '../../local/cluster/mesos-programs.ts';
import { identify, isAlive, processTree, readProcessTable } from '../../local/containers/process-table.ts';
import { createKeyPair, TLS_PATHS } from '../../protocol/api/tls.ts';
import type { PublishedMember } from '../../protocol/api/view.ts';
import { orderKeyFileIn } from '../../protocol/options/option-defaults.ts';
import { needsCertificate } from '../http/operator-credentials.ts';
import type { LocalTrial } from '../trial/local-up.ts';

/** Enough to cover both meta pages of a database, and the first records of a log. */
const NOISE_BYTES = 128 * 1024;

/** Breaks a cluster that this process has started. It can reach no other process, file or scheduler. */
export function trialFaults(trial: LocalTrial): CopyFaults {
  const { cluster, api, directory } = trial;
  const agentOf = ({ hostname }: PublishedMember): number =>
    cluster.agents.findIndex((agent) => agent.hostname === hostname);
  const taskOf = (member: PublishedMember): LocalTask => {
    const task = cluster.tasks(agentOf(member)).find(({ taskId }) => taskId === member.task);
    if (task === undefined) throw new DrillError('no-target', `cannot find the task of ${member.slot}`);
    return task;
  };
  const findProcesses: CopyFaults['findProcesses'] = (member) => {
    const supervisor = processOf(taskOf(member).taskPid, member);
    const etcd = [...processTree(readProcessTable(), [supervisor.pid])].find(isEtcd);
    return { supervisor, etcd: processOf(etcd ?? null, member) };
  };
  const send =
    (name: NodeJS.Signals, which: keyof MemberProcesses): Fault =>
    async (member) =>
      void process.kill(findProcesses(member)[which].pid, name);
  const onHosts =
    (act: (agent: number) => Promise<void>) =>
    async (members: readonly PublishedMember[]): Promise<void> =>
      void (await Promise.all(members.map((member) => act(agentOf(member)))));
  return {
    findProcesses,
    killEtcd: send('SIGKILL', 'etcd'),
    killSupervisor: send('SIGKILL', 'supervisor'),
    freezeEtcd: send('SIGSTOP', 'etcd'),
    replaceMember: async ({ slot }) => void (await api.post(`/v1/pod/${slot}/replace`, {})),
    corruptData: async (member) => {
      const { etcd } = findProcesses(member);
      process.kill(etcd.pid, 'SIGSTOP');
      await overwriteData(path.join(taskOf(member).sandbox, VOLUME_PATH));
      process.kill(etcd.pid, 'SIGKILL');
    },
    freezeHosts: async (members) => {
      const found = members.map(findProcesses);
      for (const member of members) cluster.stopAgent(agentOf(member));
      for (const { pid } of found.flatMap(({ supervisor, etcd }) => [supervisor, etcd]))
        process.kill(pid, 'SIGSTOP');
    },
    powerOff: onHosts(cluster.killHost),
    powerOn: onHosts(cluster.restartAgent),
    destroy: onHosts(async (agent) => {
      cluster.wipe(agent);
      await cluster.markGone(agent);
    }),
    reinstall: onHosts(cluster.rebuildAgent),
    pauseAgent: async (member) => cluster.stopAgent(agentOf(member)),
    resumeAgent: async (member) => cluster.resumeAgent(agentOf(member)),
    killScheduler: trial.restartScheduler,
    addArchiveCopy: async () => {
      // A restored cluster keeps its CA only if a listed client needs it, and the drill's own certificate is not listed.
      if (needsCertificate((await api.view()).tls))
        await api.post(TLS_PATHS.issue, { name: 'drill', publicKey: createKeyPair().publicKey });
      await trial.restartScheduler(`--archive-copy=${path.join(directory, 'archive-copy')}`);
    },
    destroyScheduler: async () => {
      await trial.killScheduler();
      for await (const name of glob(['archive', 'state/*'], { cwd: directory })) {
        if (name !== orderKeyFileIn('state')) await rm(path.join(directory, name), { recursive: true });
      }
    },
    restoreScheduler: async () => await trial.restartScheduler('--bootstrap=restore'),
    restore: async (revision, epoch) =>
      void (await api.post('/v1/restore', { to: String(revision), epoch, replaces: epoch })),
    approveRecovery: async () => void (await api.post('/v1/recover', {})),
  };
}

function processOf(pid: number | null, { slot }: PublishedMember): MemberProcess {
  const identity = pid === null ? null : identify(pid);
  if (identity === null) throw new DrillError('no-target', `cannot find the processes of ${slot}`);
  return { pid: identity.pid, isAlive: () => isAlive(identity) };
}

function isEtcd(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes('\0--data-dir=');
  } catch {
    // The process has just ended.
    return false;
  }
}

async function overwriteData(volume: string): Promise<void> {
  for await (const name of glob('epoch-*/data/member/{snap/db,wal/*.wal}', { cwd: volume })) {
    const file = await open(path.join(volume, name), 'r+');
    await file.write(randomBytes(NOISE_BYTES), 0, NOISE_BYTES, 0).finally(() => file.close());
  }
}
