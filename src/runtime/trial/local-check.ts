import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { createLedger, type Ledger } from '../../drills/ledger.ts';
import { createKvClient } from '../../etcd/client.ts';
import { isAlive } from '../../local/containers/process-table.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createMembersHttp } from '../http/members-http.ts';
import { createSystemClock } from '../machine/clock.ts';
import {
  type CheckedCluster,
  describeChange,
  findProblems,
  findTarget,
  hasEffect,
  STEPS,
  type Step,
} from './check-steps.ts';
import { awaitHealthy, memberAt, takeSnapshot, until, watchMembership } from './cluster-snapshot.ts';
import type { LocalTrial } from './local-up.ts';

export interface LocalCheckStep {
  readonly name: string;
  readonly done: string;
  readonly seen: string;
  /** The time from the fault until all members were healthy and no membership change was in progress. */
  readonly wholeAfterMs: number | null;
  /** The longest time without an acknowledged write. */
  readonly withoutWritesMs: number;
  /** Empty if the step passed. */
  readonly problems: readonly string[];
}

export interface LocalCheckReport {
  readonly ok: boolean;
  readonly steps: readonly LocalCheckStep[];
  readonly acknowledgedWrites: number;
  /** Acknowledged writes that are missing from a member, each as `<key> at <member URL>`. */
  readonly missingWrites: readonly string[];
}

const READ_BACK_MS_MAX = 30_000;

/** Runs `etcd-mesos local up --check`. It injects four faults under write load and checks that the cluster recovers. */
export async function runLocalCheck(
  trial: LocalTrial,
  { note, signal }: { readonly note: (line: string) => void; readonly signal: AbortSignal },
): Promise<LocalCheckReport> {
  const transport = createHttpTransport();
  try {
    note('waiting for a healthy cluster');
    await trial.follow(
      ({ health, size }) => health.state === 'healthy' && health.healthyVoters === size,
      signal,
    );
    signal.throwIfAborted();
    let endpoints: readonly string[] = (await trial.api.view()).endpoints.client;
    const checked: CheckedCluster = {
      cluster: trial.cluster,
      clock: createSystemClock(),
      members: createMembersHttp(transport),
      view: async () => {
        const view = await trial.api.view();
        if (view.endpoints.client.length > 0) endpoints = view.endpoints.client;
        return view;
      },
    };
    const ledger = createLedger({
      clock: checked.clock,
      endpoints: () => endpoints,
      open: (url) => createKvClient({ url }, checked.clock),
      prefix: 'etcd-mesos-check/',
    });
    const steps = await runSteps(checked, ledger, note, signal);
    const missingWrites = await findMissingWrites(checked, ledger, signal);
    return {
      ok: missingWrites.length === 0 && steps.every(({ problems }) => problems.length === 0),
      steps,
      acknowledgedWrites: ledger.acknowledged(),
      missingWrites,
    };
  } finally {
    await transport.close();
  }
}

async function runSteps(
  checked: CheckedCluster,
  ledger: Ledger,
  note: (line: string) => void,
  signal: AbortSignal,
): Promise<readonly LocalCheckStep[]> {
  const done = new AbortController();
  const writer = ledger.run(AbortSignal.any([signal, done.signal]));
  const steps: LocalCheckStep[] = [];
  try {
    for (const step of STEPS) {
      note(step.name);
      steps.push(await runStep(checked, ledger, step, signal));
    }
  } finally {
    done.abort();
    await writer;
  }
  return steps;
}

async function runStep(
  checked: CheckedCluster,
  ledger: Ledger,
  step: Step,
  signal: AbortSignal,
): Promise<LocalCheckStep> {
  const { clock } = checked;
  const before = await awaitHealthy(checked, signal);
  const target = await findTarget(checked, before.view, step.slot, signal);
  const watch = watchMembership(checked, signal);
  const startMs = clock.monotonicMs();
  const problems: string[] = [];
  let done = step.name;
  let wholeAfterMs: number | null = null;
  let seen = 'did not recover in time';
  try {
    done = await step.injectFault(checked, target);
    await until(clock, signal, 'the fault to take effect', async () =>
      hasEffect(await takeSnapshot(checked, signal), step, target),
    );
    await awaitHealthy(checked, signal, step.endFault === undefined);
    wholeAfterMs = Math.round(clock.monotonicMs() - startMs);
    await step.endFault?.(checked, target, signal);
    const after = await awaitHealthy(checked, signal);
    problems.push(...findProblems(before, after, step, watch.learners));
    if (isAlive(target.etcd)) problems.push(`the old etcd (pid ${target.etcd.pid}) is still running`);
    seen = describeChange(target.member, memberAt(after.view, step.slot));
  } catch (error) {
    problems.push(describeError(error));
  } finally {
    const [votersMax, size] = [await watch.stop(), before.view.size];
    if (votersMax > size)
      problems.push(`the cluster had ${votersMax} voters at one point, but the limit is ${size}`);
  }
  const withoutWritesMs = Math.round(ledger.longestGapMs(startMs));
  return { name: step.name, done, seen, wholeAfterMs, withoutWritesMs, problems };
}

async function findMissingWrites(
  { clock, view }: CheckedCluster,
  ledger: Ledger,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const missing: string[] = [];
  const { endpoints } = await view(signal);
  for (const url of endpoints.client) {
    const client = createKvClient({ url }, clock);
    try {
      const keys = await withDeadline(clock, READ_BACK_MS_MAX, signal, (limit) =>
        ledger.missingFrom(client, limit),
      );
      missing.push(...keys.map((key) => `${key} at ${url}`));
    } finally {
      client.close();
    }
  }
  return missing;
}
