import { type Reader, renderMessage } from '../../assessment/advice.ts';
import { MINUTE_MS } from '../../base/duration.ts';
import { plainPart, readMessage } from '../../base/message.ts';
import { needOf } from '../../protocol/api/command-needs.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { eraseWaitingLine } from '../../runtime/log/waiting-line.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { SetupError } from '../setup/setup.ts';
import { isSwitchGoingOn } from './closing.ts';
import { livingWriterIn } from './plan.ts';
import type { Answer, Exit, Platform } from './platform.ts';
import { run, say } from './programs.ts';
import { when } from './steps.ts';
import type { Waiter } from './waiting.ts';
import { livingWriterError } from './writer-watch.ts';

type Scheduler = Pick<Platform, 'look' | 'command'>;

export const POLL_MS = 1_000;
export const FOR_ANSWER = 'for the scheduler’s answer';
/** A cluster that lacks a member serves, and its clients must not wait for an agent. */
const DEGRADED_MS_MAX = MINUTE_MS;
const SERVING_MS_MAX = 30 * MINUTE_MS;
const ARCHIVE_MS_MAX = 2 * MINUTE_MS;
/** The scheduler tries its archive every ten seconds, and `start` may just have handed that over to its user. */
const AWAY_MS_MAX = 15_000;
const SWITCH_MS_MAX = 15 * MINUTE_MS;

export interface Waiting {
  readonly directory: string;
  /** Whether a recovery's question is answered with yes. */
  readonly isConfirmed: boolean;
  /** A new scheduler exits unless a master accepts it. */
  readonly needsMaster: boolean;
  readonly onAnswer?: (answer: Answer) => Promise<void>;
  /** Whether the scheduler has yet to notice a file. */
  readonly isBehind?: (answer: Answer) => boolean;
}

/** Shows what the scheduler waits for, and passes its questions on. Rejects after a timeout. */
export async function awaitServing(
  scheduler: Scheduler,
  waiting: Waiting,
  waiter: Waiter,
): Promise<Answer | Exit> {
  const { clock } = waiter;
  const report = waiter.createReport();
  const reader = createReader(scheduler, waiting.directory);
  let last = '';
  const show = (causes: readonly string[]): void => {
    report(causes);
    last = causes.at(-1) ?? last;
  };
  let hasForgotten = false;
  let degradedAtMs: number | null = null;
  let endMs = clock.monotonicMs() + SERVING_MS_MAX;
  for (; clock.monotonicMs() < endMs; await clock.sleep(POLL_MS)) {
    const sighting = await waiter.wait(FOR_ANSWER, scheduler.look());
    if (sighting.state === 'stopped') return { code: null, report: 'Something else has stopped it.' };
    if (sighting.state === 'failed' && sighting.isFinal) return sighting.exit;
    if (sighting.state === 'failed') show([sighting.exit.report]);
    if (sighting.state === 'silent') show([`no scheduler answers yet: ${sighting.why}`]);
    if (sighting.state !== 'answers') continue;
    const { view } = sighting;
    await waiting.onAnswer?.(sighting);
    if (view.uninstall?.done === true) {
      if (!hasForgotten) await runCommand(scheduler, 'uninstall', '--forget');
      hasForgotten = true;
      show(['for the scheduler to begin again after the uninstall']);
      continue;
    }
    assertMayServe(view);
    if (waiting.isBehind?.(sighting) === true) {
      show(['for the scheduler to read its new files']);
      continue;
    }
    if (view.health.state === 'degraded') degradedAtMs ??= clock.monotonicMs();
    const hasWaited = degradedAtMs !== null && clock.monotonicMs() - degradedAtMs > DEGRADED_MS_MAX;
    if (serves(view, hasWaited) && (view.mesos.subscribed || !waiting.needsMaster)) return sighting;
    show(obstaclesIn(view, reader));
    if (view.recovery.outlook?.state !== 'asking') continue;
    await runCommand(scheduler, 'recover', ...when(waiting.isConfirmed, '--yes'));
    // The question and the recovery may have used up the time.
    endMs = Math.max(endMs, clock.monotonicMs() + 2 * DEGRADED_MS_MAX);
  }
  throw new SetupError('not-serving', `the cluster does not serve yet: ${last}`, {
    hint: `The scheduler keeps trying. Repeat your command once this shows no obstacle: ${scheduler.command('status').typed}`,
  });
}

/** Without its options, a pasted command would fail, or act on the real cluster during a rehearsal. */
function createReader(scheduler: Scheduler, directory: string): Reader {
  return {
    configuration: { kind: 'directory', directory },
    commandLine(part) {
      const need = needOf(part.command);
      if (need === null) return plainPart(part);
      if (need === 'archive') return plainPart({ ...part, values: [...part.values, '--config', directory] });
      return scheduler.command(...part.command.split(' '), ...part.values).typed;
    },
  };
}

/** Never empty, so that no wait is silent. */
function obstaclesIn({ mesos, blocked, health }: PublishedView, reader: Reader): readonly string[] {
  const obstacles = blocked.map((obstacle) => renderMessage(readMessage(obstacle), reader));
  if (mesos.problem !== null) obstacles.unshift(`Mesos: ${mesos.problem}`);
  if (obstacles.length > 0) return obstacles;

  if (!mesos.subscribed) return ['for a Mesos master to accept the scheduler'];
  return [`for healthy members. The cluster’s state is ${health.state}`];
}

function assertMayServe(view: PublishedView): void {
  const writer = livingWriterIn(view);
  if (writer !== undefined) throw livingWriterError(writer);
  if (view.uninstall?.confirmed === true)
    throw new SetupError('not-serving', 'the cluster is being uninstalled', {
      hint: 'Repeat your command once that has finished, or see docs/uninstall.md.',
    });
}

function serves({ health, endpointView, members }: PublishedView, acceptsDegraded: boolean): boolean {
  if (health.state === 'healthy' || (health.state === 'degraded' && acceptsDegraded)) return true;
  // The old cluster of a move serves, and the members wait for an operator.
  return endpointView?.old !== undefined && members.every(({ phase }) => phase === 'idle');
}

async function runCommand(scheduler: Scheduler, ...words: readonly string[]): Promise<void> {
  const command = scheduler.command(...words);
  // The command shows its own progress, and no line of ours may break into its question.
  say(`+ ${command.typed}`);
  await run(command.run, { inTerminal: true });
}

/** Waits while the members restart for TLS, so that neither the first backup nor the proxy meets them halfway. */
export async function awaitSwitch(scheduler: Scheduler, first: Answer, waiter: Waiter): Promise<Answer> {
  const { clock } = waiter;
  const report = waiter.createReport();
  const endMs = clock.monotonicMs() + SWITCH_MS_MAX;

  let answer = first;
  while (isSwitchGoingOn(answer.view) && clock.monotonicMs() < endMs) {
    const { disruption } = answer.view;
    report([
      'for the switch to TLS. The members restart one at a time',
      ...when(disruption !== null, `for ${disruption?.slot}: ${disruption?.reason}`),
    ]);
    await clock.sleep(POLL_MS);

    const sighting = await waiter.wait(FOR_ANSWER, scheduler.look());
    if (sighting.state === 'answers') answer = sighting;
  }
  return answer;
}

/**
 * Takes a backup unless one has been tested. Until the archive is open, that is not known.
 * @param known.mayBeAway whether the operator has been warned that the archive is out of reach
 * @param known.before what the scheduler showed before this start
 */
export async function ensureBackup(
  scheduler: Scheduler,
  { mayBeAway, before }: { readonly mayBeAway: boolean; readonly before: PublishedView | null },
  waiter: Waiter,
): Promise<void> {
  const { clock } = waiter;
  const report = waiter.createReport();
  let view: PublishedView | null = null;
  const awayEndMs = clock.monotonicMs() + AWAY_MS_MAX;
  for (
    const endMs = clock.monotonicMs() + ARCHIVE_MS_MAX;
    clock.monotonicMs() < endMs;
    await clock.sleep(POLL_MS)
  ) {
    const sighting = await waiter.wait(FOR_ANSWER, scheduler.look());
    if (sighting.state !== 'answers') {
      report([FOR_ANSWER]);
      continue;
    }
    ({ view } = sighting);
    const { archive, move } = view;
    if (archive === null || archive.lastVerification !== null || move?.state === 'waiting') return;
    if (mayBeAway && ['away', 'refused'].includes(archive.state)) return;
    const mayReturn = archive.state === 'away' && clock.monotonicMs() < awayEndMs;
    if (archive.state !== 'waiting' && archive.state !== 'starting' && !mayReturn) break;
    report([`for the scheduler to open the backups in ${archive.place}`]);
  }
  if (!keepsTestedBackup(before, view)) await runCommand(scheduler, 'backup', 'now');
}

/** A scheduler whose archive is slow has not read of the tests yet, which does not mean that there are none. */
function keepsTestedBackup(before: PublishedView | null, now: PublishedView | null): boolean {
  if (before?.archive?.lastVerification == null) return false;
  if (now?.archive == null) return true;

  const { place, id, state } = now.archive;
  const isSameArchive = place === before.archive.place && (id === null || id === before.archive.id);
  return isSameArchive && state !== 'refused' && now.epoch?.number === before.epoch?.number;
}

/** `status` also exits with 1 for a cluster that lacks a member, so only its silence is a failure. */
export async function showStatus(scheduler: Scheduler, waiter: Waiter): Promise<void> {
  const command = scheduler.command('status');
  const { stdout, failure } = await waiter.wait('for the cluster’s status', attempt(command.run));
  if (stdout === '' && failure !== null)
    throw new SetupError('step-failed', `the cluster serves, but ${command.typed} failed: ${failure}`);

  eraseWaitingLine();
  process.stdout.write(stdout);
}
