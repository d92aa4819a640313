import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { WorldBasics } from './world-basics.ts';
import type { EtcdControls } from './world-etcd.ts';
import type { SchedulerControls } from './world-schedulers.ts';

/** The size that the operator asks for, by a command or by `--cluster-size`. */
export interface SizeControls {
  /** The most recent cluster size that the scheduler accepted. */
  readonly size: number;
  /** The most recently requested cluster size, even if the scheduler has not accepted it yet. */
  readonly requestedSize: number;
  /** Requests a new cluster size. The scheduler may reject the request or be killed before responding. */
  scale(size: number): void;
  /**
   * Sends a resize request. Call this method regularly to retry until the request is accepted. `size` defaults to the
   * last request that got no response or was lost with the cluster record.
   */
  repeatSizeRequest(size?: number): void;
  /** Restarts the scheduler with a new `--cluster-size`, at most once per run. Returns whether it was restarted. */
  startWithSize(size: number): boolean;
  /** Restarts the scheduler with the earlier `--cluster-size`, if the voters that are left are too few for the new one. */
  takeBackScaleUp(): void;
}

export interface WorldSize {
  readonly controls: SizeControls;
  /** The value of `--cluster-size`. */
  option(): number;
  /** The size from a resize request that got no response or was lost with the cluster record. */
  openRequest(): number | null;
  /** Called just before the record is deleted. */
  wipingRecord(): void;
  recordRolledBack(): void;
}

export interface WorldSizeNeeds {
  readonly schedulers: SchedulerControls;
  readonly dataOn: EtcdControls['dataOn'];
}

export function createWorldSize(
  { options, story, hosts, state }: WorldBasics,
  { schedulers, dataOn }: WorldSizeNeeds,
): WorldSize {
  let sizeOption = options.size;
  /** The most recently accepted cluster size, whether it came from a command or from the option. */
  let acceptedSize = options.size;
  let openSizeRequest: number | null = null;
  let wasSizeRequested = false;

  const requestSize = async (size: number): Promise<CommandAnswer['outcome'] | 'unanswered'> => {
    const leader = schedulers.scheduler();
    const answer = await leader?.submit({ kind: 'scale', size, by: 'operator' }).catch(() => undefined);
    if (answer === undefined) return 'unanswered';
    if (answer.outcome !== 'refused') acceptedSize = size;
    story.add('operator', `requested ${size} members: ${answer.outcome}`, answer.message);
    return answer.outcome;
  };
  const scale = async (size: number): Promise<void> => {
    wasSizeRequested = true;
    openSizeRequest = size;
    if ((await requestSize(size)) !== 'unanswered' && openSizeRequest === size) openSizeRequest = null;
  };
  const restartWithSize = (size: number): void => {
    sizeOption = size;
    acceptedSize = size;
    wasSizeRequested = true;
    schedulers.killScheduler(`to restart it with --cluster-size ${size}`, 100, 'all');
  };
  const resendSizeRequest = async (): Promise<void> => {
    if (openSizeRequest === null || state.record()?.epoch.phase !== 'formed') return;
    const size = openSizeRequest;
    const outcome = await requestSize(size);
    if (openSizeRequest === size && (outcome === 'done' || outcome === 'already')) openSizeRequest = null;
  };

  return {
    controls: {
      get size() {
        return acceptedSize;
      },
      get requestedSize() {
        return openSizeRequest ?? acceptedSize;
      },
      scale: (size) => void scale(size),
      repeatSizeRequest: (size) => {
        openSizeRequest = size ?? openSizeRequest;
        void resendSizeRequest();
      },
      startWithSize: (size) => {
        if (sizeOption !== options.size || size === sizeOption) return false;
        restartWithSize(size);
        return true;
      },
      takeBackScaleUp: () => {
        const disks = hosts.flatMap(dataOn);
        const [newest] = disks.toSorted((one, other) => other.commit - one.commit);
        const voters = [...(newest?.members ?? [])].filter(([, { isLearner }]) => !isLearner);
        const left = voters.filter(([id]) => disks.some(({ memberId }) => memberId === id));
        const count = voters.length;
        if (count === 0 || count >= sizeOption || 2 * left.length > sizeOption) return;

        restartWithSize(count % 2 === 1 ? count : count - 1);
      },
    },
    option: () => sizeOption,
    openRequest: () => openSizeRequest,
    wipingRecord: () => {
      // Before an adoption, the operator sets `--cluster-size` to the size that was last asked for.
      sizeOption = state.record()?.size ?? sizeOption;
      if (wasSizeRequested || acceptedSize !== sizeOption) openSizeRequest = acceptedSize;
    },
    recordRolledBack: () => {
      // The restored record may predate the last resize request, so the request must be repeated.
      openSizeRequest ??= acceptedSize;
    },
  };
}
