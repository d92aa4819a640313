import { chmodSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { PublishedPlan } from '../../src/protocol/api/view.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { runCli } from '../cli/run-cli.ts';
import type { SchedulerProcess } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { restoreProgram, scenarioEtcd } from '../real-etcd/binaries.ts';
import { clock, until } from '../wait.ts';
import { expectArchiveMatchesMembers, fullsIn } from './archive-matches-members.ts';
import { consecutiveReleases } from './releases.ts';
import { type OperationsTrial, PHASE_MS_MAX, type SettledCluster, seatOf, startTrial } from './trial.ts';

/*
 * Tests updates of options, resources and the etcd version while a client writes continuously. At most one member may
 * be unavailable at a time, and no acknowledged write may be lost.
 */

const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** The longest allowed gap between writes, which covers one election per member on a busy machine. */
const GAP_MS_MAX = 15_000;
/** Must exceed the time that a rollout waits with a healthy cluster before updating the next member. */
const PAUSE_MS = 15_000;

let openTrial: (OperationsTrial & { readonly initial: SettledCluster }) | undefined;
let scheduler: SchedulerProcess;

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => {
  await openTrial?.end(task.result?.state === 'fail');
  openTrial = undefined;
});

async function startUpdateTrial(
  name: string,
  ...schedulerArgs: readonly string[]
): Promise<typeof openTrial & object> {
  // No spare agent is needed because each agent has capacity for a larger member.
  const trial = await startTrial(name, { agents: 3, schedulerArgs });
  scheduler = trial.scheduler();
  openTrial = trial;
  return trial;
}

async function restartWith(trial: OperationsTrial, ...args: readonly string[]): Promise<void> {
  await scheduler.stop();
  scheduler = trial.start(...args);
}

const isRolledOut = ({ rollout }: ClusterRecord): boolean => rollout === null;
const planOf = async (name: string): Promise<PublishedPlan> =>
  await until(`the plan ${name}`, PHASE_MS_MAX, async () => {
    const { plans } = await scheduler.view();
    return plans.find((plan) => plan.name === name);
  });
const versions = async (): Promise<readonly (string | null)[]> =>
  (await scheduler.view()).members.map(({ etcdVersion }) => etcdVersion);

/** Slots in the order of their last launch. */
function lastLaunches({ record }: SettledCluster): string[] {
  return record.seats.toSorted((one, other) => one.launchedAtMs - other.launchedAtMs).map(({ slot }) => slot);
}

test('new etcd options and resources are applied to every member in place, ending with the leader', async () => {
  const trial = await startUpdateTrial('options');
  const leader = await trial.leader();
  const report = await trial.observe(
    'new options and resources',
    async () => await restartWith(trial, '--snapshot-count', '5000', '--cpus', '0.2', '--mem', '320'),
    (record) => isRolledOut(record) && record.seats.every(({ pinned }) => pinned.etcd.snapshotCount === 5000),
  );
  expect(report.outMax).toBeLessThanOrEqual(1);
  expect(report.gapMs).toBeLessThan(GAP_MS_MAX);
  expect(report.cluster.voters).toEqual(trial.initial.voters);
  // `observe` has already checked that the master's reservations match the cluster record.
  for (const slot of SLOTS) {
    const { id, launches, resources } = seatOf(report.cluster, slot);
    expect({ id, launches, resources }).toEqual({
      id: seatOf(trial.initial, slot).id,
      launches: 2,
      resources: { cpus: 0.2, memMb: 320, diskMb: 1024 },
    });
  }
  expect(lastLaunches(report.cluster).at(-1)).toBe(leader);
  expect((await planOf('update')).status).toBe('COMPLETE');
  await trial.expectNoLostWrites();
});

test('etcd is upgraded member by member after a confirmation, and a pause survives a scheduler crash', async (context) => {
  const [old, next] = consecutiveReleases(context);
  const [from, to] = [old.version.minor, next.version.minor];
  const trial = await startUpdateTrial(`upgrade-${from}-${to}`, '--etcd-binary', old.path);
  const leader = await trial.leader();
  expect(await versions()).toEqual(SLOTS.map(() => old.version.text));

  await restartWith(trial, '--etcd-binary', next.path);
  // The plan is published before the scheduler's first pass, which adds what it knows of the archive.
  const waiting = await until('the update to wait for a confirmation', PHASE_MS_MAX, async () => {
    const plan = await planOf('update');
    return plan.phases[0]?.steps[0]?.message.includes('no full backup') === true && plan;
  });
  expect(waiting.status).toBe('WAITING');
  expect(waiting.phases[0]?.steps[0]?.message).toMatch(
    /becomes etcd-mesos \S+ with etcd 3.*no full backup will be taken because no archive is configured; to start, run etcd-mesos update start/,
  );

  const paused = await trial.observe(
    `3.${from} to 3.${to}, paused after the first member`,
    async () => {
      expect(await trial.command('update', 'start')).toContain('one at a time, leader last');
      await until('the update of the first member', PHASE_MS_MAX, () => trial.record().rollout?.step != null);
      expect(await trial.command('update', 'pause')).toContain('has been paused');
      await scheduler.kill();
      scheduler = trial.start('--etcd-binary', next.path);
    },
    ({ rollout }) => rollout !== null && rollout.step === null,
  );
  const pausedAtMs = clock.monotonicMs();
  await until('the pause to outlast one update step', PHASE_MS_MAX, async () => {
    expect((await planOf('update')).status).toBe('WAITING');
    return clock.monotonicMs() - pausedAtMs > PAUSE_MS;
  });
  const updated = paused.cluster.record.seats.filter(({ launches }) => launches > 1);
  expect(updated.map(({ slot }) => slot)).toEqual(
    trial
      .record()
      .seats.filter(({ launches }) => launches > 1)
      .map(({ slot }) => slot),
  );
  expect(updated.length).toBeLessThanOrEqual(1);
  expect((await planOf('update')).paused?.by).toMatch(/^admin \(.*@.* at 127\.0\.0\.1\)$/);

  const resumed = await trial.observe(
    `3.${from} to 3.${to}, resumed`,
    async () => expect(await trial.command('update', 'resume')).toContain('has been resumed'),
    isRolledOut,
  );
  expect(await versions()).toEqual(SLOTS.map(() => next.version.text));
  expect(Math.max(paused.outMax, resumed.outMax)).toBe(1);
  expect(Math.max(paused.gapMs, resumed.gapMs)).toBeLessThan(GAP_MS_MAX);
  expect(resumed.cluster.voters).toEqual(trial.initial.voters);
  expect(lastLaunches(resumed.cluster).at(-1)).toBe(leader);

  if (to === 5) {
    // etcd raises its cluster version shortly after the last member is upgraded, which rules out a simple rollback.
    await until('the rollback to be rejected', PHASE_MS_MAX, async () => {
      await restartWith(trial, '--etcd-binary', old.path);
      const refused = await until('a response', PHASE_MS_MAX, async () => {
        const result = await trial.cli('update', 'start');
        return /has not formed|not subscribed/.test(result.stderr) ? null : result;
      });
      return refused.stderr.includes('To downgrade, restore a pre-upgrade backup') ? refused : null;
    });
    expect((await planOf('update')).status).toBe('ERROR');
    await restartWith(trial, '--etcd-binary', next.path);
  }
  await trial.expectNoLostWrites();
});

test('with an archive, etcd is upgraded only after a full backup, from which it can be restored', async (context) => {
  const [old, next] = consecutiveReleases(context);
  const [from, to] = [old.version.minor, next.version.minor];
  const archive = join(mkdtempSync(join(tmpdir(), 'etcd-mesos-upgrade-')), 'archive');
  const archived = ['--archive', archive, '--archive-proof-interval', '1s'];
  const trial = await startUpdateTrial(
    `upgrade-archived-${from}-${to}`,
    '--etcd-binary',
    old.path,
    ...archived,
  );
  await until('archiving to start', PHASE_MS_MAX, async () => {
    const { archive: view } = await scheduler.view();
    return view?.state === 'following' && view.lastFull !== null;
  });
  await restartWith(trial, '--etcd-binary', next.path, ...archived);
  await until('the plan to begin with a full backup', PHASE_MS_MAX, async () => {
    const [first] = (await planOf('update')).phases[0]?.steps ?? [];
    return first?.name === 'full-backup' && first.message.endsWith('; to start, run etcd-mesos update start');
  });

  await trial.observe(
    `${old.version.text} to ${next.version.text}, with an archive`,
    async () => expect(await trial.command('update', 'start')).toContain('a full backup is taken first'),
    isRolledOut,
  );
  expect(await versions()).toEqual(SLOTS.map(() => next.version.text));
  const taken = await fullsIn(archive);
  const before = taken.filter(({ reason }) => reason === `before the upgrade to etcd ${next.version.text}`);
  const [full, ...others] = before;
  if (full === undefined)
    throw new Error(`no full backup was taken for the upgrade: ${JSON.stringify(taken)}`);
  expect(others).toEqual([]);
  expect(full.etcdVersion).toBe(old.version.text);
  expect(full.finishedAtMs).toBeLessThan(
    Math.min(...trial.record().seats.map(({ launchedAtMs }) => launchedAtMs)),
  );

  expect(await trial.command('backup', 'now', '--reason', 'a trial')).toContain('was taken and verified');
  expect(await trial.command('backup', 'status')).toContain(`${archive}: archived up to revision`);

  const takenAt = new Date(full.finishedAtMs).toISOString();
  if (to === 5) {
    const refusal = await until('the rollback to be rejected', PHASE_MS_MAX, async () => {
      await restartWith(trial, '--etcd-binary', old.path, ...archived);
      const { stderr } = await trial.cli('update', 'start');
      return stderr.includes('To downgrade, restore a pre-upgrade backup') ? stderr : null;
    });
    expect(refusal).toContain(`restore --to ${takenAt} --archive `);
    expect(refusal).toContain(`(the full backup of etcd ${old.version.text})`);
    await restartWith(trial, '--etcd-binary', next.path, ...archived);
  }
  await trial.expectNoLostWrites();
  await expectArchiveMatchesMembers(trial, archive, full.revision);
  const program = restoreProgram(old);
  const restored = await runCli(
    [
      ...['restore', '--archive', archive, '--to', takenAt, '--data-dir', join(trial.directory, 'back')],
      ...['--json', ...(program === null ? [] : ['--etcdutl', program])],
    ],
    {},
    null,
    PHASE_MS_MAX,
  );
  expect(restored.code, restored.stderr).toBe(0);
  expect(JSON.parse(restored.stdout)).toMatchObject({
    full: { name: full.name },
    program: { version: old.version.text },
    proofs: { disagreeing: [] },
  });
  rmSync(dirname(archive), { recursive: true });
});

test('an update stops at a member that fails, and reverting the options repairs the member', async () => {
  const binary = scenarioEtcd();
  const trial = await startUpdateTrial('failing', '--etcd-binary', binary.path);
  const broken = join(trial.directory, 'broken-etcd');
  writeFileSync(
    broken,
    `#!/bin/sh\n[ "$1" = --version ] && exec ${binary.path} --version\necho 'broken' >&2\nexit 1\n`,
  );
  chmodSync(broken, 0o755);
  const shortTimeout = ['--update-step-timeout', '15s'];
  const failed = await trial.observe(
    'update to a broken etcd binary, then rollback',
    async () => {
      await restartWith(trial, '--etcd-binary', broken, ...shortTimeout);
      await until(
        'the plan to wait',
        PHASE_MS_MAX,
        async () => (await planOf('update')).status === 'WAITING',
      );
      await trial.command('update', 'start');
      await until(
        'the update to stop',
        PHASE_MS_MAX,
        async () => (await planOf('update')).status === 'ERROR',
      );
      expect(await trial.command('update', 'status')).toMatch(
        /\(ERROR\): the member did not become healthy within 1\d s/,
      );
      expect(trial.record().seats.filter(({ launches }) => launches > 1)).toHaveLength(1);
      await restartWith(trial, '--etcd-binary', binary.path, ...shortTimeout);
    },
    isRolledOut,
  );
  expect(failed.outMax).toBe(1);
  expect(failed.cluster.voters).toEqual(trial.initial.voters);
  expect(failed.cluster.record.seats.filter(({ launches }) => launches > 1)).toHaveLength(1);
  await trial.expectNoLostWrites();
});

test('an update replaces the program on every volume, and removes it once members no longer use a tarball', async () => {
  const trial = await startUpdateTrial('program', '--artifact', 'serve');
  const programs = () => globSync(join(trial.mesos.directory, 'agents/*/volumes/**/etcd-mesos-program*'));
  const updateTo = async (...args: readonly string[]): Promise<void> => {
    const before = trial.record().seats[0]?.pinned.artifact;
    await restartWith(trial, ...args);
    await until(
      'an update to be available',
      PHASE_MS_MAX,
      async () => (await planOf('update')).status === 'WAITING',
    );
    const report = await trial.observe(
      'a new program',
      async () => void (await trial.command('update', 'start')),
      (record) => isRolledOut(record) && record.seats.every(({ pinned }) => pinned.artifact !== before),
    );
    expect(report.outMax).toBeLessThanOrEqual(1);
  };
  expect(programs()).toHaveLength(3);

  const [etcdctl, script] = [join(trial.directory, 'etcdctl'), '#!/bin/sh\n'];
  writeFileSync(etcdctl, script, { mode: 0o755 });
  await updateTo('--artifact', 'serve', '--etcdctl-binary', etcdctl);
  expect(programs().map((program) => readFileSync(join(program, 'bin/etcdctl'), 'utf8'))).toEqual(
    SLOTS.map(() => script),
  );

  await updateTo('--artifact', 'checkout');
  await until('the programs to be removed', PHASE_MS_MAX, () => programs().length === 0);
  await trial.expectNoLostWrites();
});
