import { withDeadline } from '../../base/deadline.ts';
import { formatDuration } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { ProcessExit } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { createExitReasonTracker, reportsPortCheck, reportsRejectedConnection } from '../../etcd/log-line.ts';
import { securestClientUrlOf } from '../../protocol/launch.ts';
import { extraScanMs } from '../../protocol/long-scans.ts';
import { TRIAL_SERVES, type TrialJob } from '../../protocol/recovery/jobs.ts';
import { quoteLastWords } from '../../protocol/released-sentences.ts';
import { commandOn, setupOf } from '../etcd-command.ts';
import type { MemberEtcdOptions } from '../member-etcd.ts';
import { operatorFlagsOf } from '../operator-flags.ts';
import { JobError, type RunTrial } from './job-runner.ts';
import type { JobWatch } from './recovery-disk.ts';

/*
 * Runs this member of a rehearsal's cluster (rule M8). It has the member's ports, options and certificates, but it is not
 * the member's etcd: the status shows only a job, and nothing restarts it.
 */

/** Large data gets more time, because etcd reads all of it before it serves. */
const QUORUM_MS_MAX = 30_000;
/** The scheduler ends a trial long before. This frees the ports if it has gone away. */
const SERVING_MS_MAX = 120_000;
const READ_MS_MAX = 3_000;
const EVERY_MS = 100;

/** A trial never completes: it runs until it is aborted or fails. Its etcd has exited when the promise rejects. */
export function trialRunner(options: MemberEtcdOptions): RunTrial {
  return async (job, dataDirectory, watch) => {
    const { token, members: initialCluster } = job;
    const data = { dataDirectory, logDirectory: null, token, initialCluster };
    // Founders would wait for each other's check of the data, as at the first start of an epoch.
    const command = commandOn(options, { ...data, state: 'existing', unchecked: true });
    const reason = createExitReasonTracker();
    const etcd = await options.processes.start({
      ...command,
      args: [...command.args, ...operatorFlagsOf(options.launch.etcd.flags, options.etcdVersion).used],
      onLine: (line) => {
        if (!reportsRejectedConnection(line)) reason.add(line);
        if (!reportsPortCheck(line)) options.etcdLog(line);
      },
    });
    const ended = new AbortController();
    const signal = AbortSignal.any([watch.signal, ended.signal]);
    try {
      const crash = etcd.exit.then((exit) => describeExit(exit, reason.text()));
      throw new JobError('unusable', await Promise.race([crash, serve(options, job, { ...watch, signal })]));
    } finally {
      ended.abort();
      etcd.signal('SIGKILL');
      await etcd.exit;
    }
  };
}

function describeExit({ code, signal }: ProcessExit, line: string): string {
  if (signal === 'SIGKILL') return 'etcd was killed, which usually means that it needs more memory (--mem)';
  return quoteLastWords('exited', `with ${signal ?? `code ${code}`}`, line);
}

/** Returns why the trial ends. */
async function serve(options: MemberEtcdOptions, job: TrialJob, watch: JobWatch): Promise<string> {
  const clock = runningClock(options.clock);
  const extraMs = extraScanMs({ dbSizeInUseBytes: job.sizeBytes });
  const problem = await awaitQuorum(options, QUORUM_MS_MAX + extraMs, watch);
  if (problem !== null) {
    const peers = job.members.map(({ peerUrl }) => new URL(peerUrl).host).join(', ');
    const ports = `the peer ports ${peers}, or the client port ${options.launch.ports.client}`;
    return `etcd has confirmed no quorum within ${formatDuration(QUORUM_MS_MAX + extraMs)}. A firewall may close ${ports}. The last error: ${problem}`;
  }
  const untilMs = clock.monotonicMs() + SERVING_MS_MAX + extraMs;
  while (!watch.signal.aborted && clock.monotonicMs() < untilMs) {
    watch.onProgress({ step: TRIAL_SERVES, doneBytes: 0, totalBytes: null });
    await clock.sleep(EVERY_MS, watch.signal);
  }
  return 'no scheduler has ended the rehearsal';
}

/** Returns the last error, or `null` once a linearizable read has passed. */
async function awaitQuorum(
  options: MemberEtcdOptions,
  limitMs: number,
  { signal, onProgress }: JobWatch,
): Promise<string | null> {
  const clock = runningClock(options.clock);
  const local = { ...options.launch, host: '127.0.0.1', tls: setupOf(options.credentials) };
  const client = await options.etcd(securestClientUrlOf(local));
  const untilMs = clock.monotonicMs() + limitMs;
  let problem: string | null = 'none';
  while (problem !== null && !signal.aborted && clock.monotonicMs() < untilMs) {
    onProgress({ step: 'waiting for a quorum', doneBytes: 0, totalBytes: null });
    await clock.sleep(EVERY_MS, signal);
    const read = withDeadline(clock, READ_MS_MAX, signal, (within) => client.confirmQuorum(within));
    problem = await read.then(() => null, describeError);
  }
  client.close();
  return problem;
}
