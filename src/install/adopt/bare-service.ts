import type { Values } from '../../protocol/options/directory-options.ts';
import type { GivenOptions, OptionKey, SchedulerOptions } from '../../protocol/options/options.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { SetupError } from '../setup/setup.ts';

/** A scheduler that was installed without a directory, as its platform shows it. */
export interface BareService {
  readonly name: string;
  readonly given: Partial<GivenOptions>;
  /** The options whose files this machine cannot read, so that the operator must name a copy. */
  readonly unreadable: readonly OptionKey[];
  /** What `dcos.json` or `marathon.json` keeps of it, besides the scheduler's options. */
  readonly definition: Values;
  /** The user ID of a process on this host. */
  readonly uid: number | null;
  readState(options: SchedulerOptions): Promise<BareState>;
}

export interface BareState {
  readonly record: ClusterRecord;
  readonly orderKey: OrderKey;
}

export function cannotAdopt(name: string, why: string, hint: string): SetupError {
  return new SetupError('check-failed', `${name} cannot be adopted: ${why}`, {
    hint: `Nothing was written. ${hint}`,
  });
}
