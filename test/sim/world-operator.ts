import { describeError } from '../../src/base/errors.ts';
import type { SchedulerConfig } from '../../src/framework/config.ts';
import { readPin } from '../../src/protocol/artifact-pin.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { seatsToUpdate, targetOf } from '../../src/reconcile/updates/update-target.ts';
import type { ArchiveChecks } from './archive-checks.ts';
import type { LastWritesCheck } from './last-writes-check.ts';
import { USUAL_VERSION } from './model-versions.ts';
import type { EpochChecks } from './recovery/epoch-checks.ts';
import { configOf, type SimOptions, simArtifact, UNREACHABLE_TIMEOUT_MS } from './sim-config.ts';
import type { WorldBasics } from './world-basics.ts';
import type { SchedulerControls } from './world-schedulers.ts';

/** The operator of the service: commands to the scheduler, and its options other than the size. */
export interface OperatorControls {
  /** What the next scheduler is started with. `orderKey` only names the key that opens the archived CA. */
  readonly site: { bootstrap: 'auto' | 'restore'; orderKey: string; restoresWithNewCa: boolean };
  readonly unreachableTimeoutMs: number;
  /** Sends an operator command to the active scheduler and logs the response. */
  send(command: OperatorCommand, onAnswer?: (answer: CommandAnswer) => void): void;
  /** Requests a full backup from the active scheduler and logs the result. */
  requestFullBackup(): void;
  /** Requests an uninstall that destroys all data, by sending a command or by restarting with `--uninstall`. */
  uninstall(by: 'environment' | 'operator'): void;
  /** Restarts the scheduler with changed options. Omitted options keep their values. */
  startWith(changes: SimOptions): void;
  /** The members' options and resources in the scheduler's options. */
  readonly requested: Pick<SchedulerConfig['spec'], 'etcd' | 'resources'>;
  /** The etcd version in the scheduler's options. */
  readonly requestedEtcd: string;
  /** Forces a rollout of the current options, even if the rollout is paused or waiting. Must be called regularly. */
  forceUpdate(): void;
  /** Restarts the schedulers with `--archive-given-up` for the archive in the record. */
  giveUpArchive(): void;
}

export interface WorldOperator {
  readonly controls: OperatorControls;
  /** The options that describe the cluster. */
  config(): SchedulerConfig;
  /** {@link config}, plus the options that make the next scheduler restore or uninstall. */
  startConfig(): SchedulerConfig;
  /** The value of `--archive-given-up`. */
  givenUp(): string | null;
  /** Whether any member still needs an update to match the scheduler's options. */
  isBehind(): boolean;
}

export interface WorldOperatorNeeds {
  readonly schedulers: SchedulerControls;
  readonly sizeOption: () => number;
  readonly epochs: EpochChecks;
  readonly lastWrites: LastWritesCheck;
  readonly archiveChecks: ArchiveChecks;
}

/** The interval at which the simulated operator repeats a request. */
const REPEAT_MS = 10_000;

export function createWorldOperator(
  { options, storage, clock, story, state }: WorldBasics,
  { schedulers, sizeOption, epochs, lastWrites, archiveChecks }: WorldOperatorNeeds,
): WorldOperator {
  const site: OperatorControls['site'] = {
    bootstrap: 'auto',
    orderKey: 'the kept key',
    restoresWithNewCa: false,
  };
  let givenUp: string | null = null;
  let uninstall: SchedulerConfig['uninstall'] = null;
  let specChanges: SimOptions = options.spec ?? {};
  let forcedAtMs = Number.NEGATIVE_INFINITY;

  const config = (): SchedulerConfig => configOf({ size: sizeOption(), storage, changes: specChanges });

  const isBehind = (): boolean => {
    const { spec } = config();
    const record = state.record();
    return record !== null && seatsToUpdate(record, targetOf(spec, record), 'all').length > 0;
  };

  const send: OperatorControls['send'] = (command, onAnswer) => {
    const what = JSON.stringify(command);
    story.add('operator', what);
    epochs.commandSent(command);
    lastWrites.commandSent(command);
    schedulers
      .scheduler()
      ?.submit(command)
      .then(
        (answer) => {
          story.add('operator', `${what}: ${answer.outcome}`, answer.message);
          onAnswer?.(answer);
        },
        (error: unknown) => story.add('operator', `${what}: unanswered`, describeError(error)),
      );
  };

  return {
    controls: {
      site,
      unreachableTimeoutMs: UNREACHABLE_TIMEOUT_MS,
      send,
      requestFullBackup: () => {
        const backup = schedulers.scheduler()?.fullNow('an operator requested it');
        backup?.then(
          ({ name }) => story.add('operator', `full backup ${name} was taken`),
          (error: unknown) => story.add('operator', 'no full backup was taken', describeError(error)),
        );
      },
      uninstall: (by) => {
        if (by === 'environment') {
          uninstall = { destroyData: true };
          schedulers.killScheduler('to restart it with --uninstall', 100, 'all');
          return;
        }
        send({ kind: 'uninstall', by: 'operator', destroyData: true });
      },
      startWith: (changes) => {
        specChanges = { ...specChanges, ...changes };
        schedulers.killScheduler(`to restart it with ${JSON.stringify(changes)}`, 100, 'all');
      },
      get requested() {
        return config().spec;
      },
      get requestedEtcd() {
        return readPin(specChanges.artifact ?? simArtifact(1)).etcd ?? USUAL_VERSION;
      },
      forceUpdate: () => {
        const nowMs = clock.monotonicMs();
        const record = state.record();
        if (record === null || record.epoch.phase !== 'formed' || nowMs - forcedAtMs < REPEAT_MS) return;
        if (record.rollout === null && !isBehind()) return;
        forcedAtMs = nowMs;
        const command = { kind: 'plan', plan: 'update', step: null, force: true, by: 'operator' } as const;
        for (const verb of ['restart', 'start', 'continue'] as const) send({ ...command, verb });
      },
      giveUpArchive: () => {
        givenUp = state.record()?.archive?.id ?? null;
        schedulers.killScheduler('to set --archive-given-up', 1_000, 'all');
        archiveChecks.givenUp(givenUp);
      },
    },
    config,
    startConfig: () => {
      const { spec, ...rest } = config();
      const adoptsMinority = site.bootstrap === 'restore';
      return { ...rest, spec: { ...spec, adoptsMinority }, uninstall, bootstrap: site.bootstrap };
    },
    givenUp: () => givenUp,
    isBehind,
  };
}
