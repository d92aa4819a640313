import type { Fault } from './fault.ts';
import { ARCHIVE_FAULTS } from './faults-of-archives.ts';
import { CLOCK_FAULTS } from './faults-of-clocks.ts';
import { DELAY_FAULTS } from './faults-of-delays.ts';
import { HOST_FAULTS } from './faults-of-hosts.ts';
import { MOVE_FAULTS } from './faults-of-moves.ts';
import { NETWORK_FAULTS } from './faults-of-network.ts';
import { MESOS_FAULTS, OPERATOR_FAULTS, TEAR_DOWN } from './faults-of-operators.ts';
import { POD_COMMANDS } from './faults-of-pods.ts';
import { QUOTA_FAULTS } from './faults-of-quotas.ts';
import { ROLLOUT_FAULTS } from './faults-of-rollouts.ts';
import { SCALING_FAULTS } from './faults-of-scaling.ts';
import { RECORD_FAULTS, SCHEDULER_FAULTS, ZOOKEEPER_FAULTS } from './faults-of-schedulers.ts';
import { SPACE_FAULTS } from './faults-of-space.ts';
import { SPARE_FAULTS } from './faults-of-spares.ts';
import type { SimStorage } from './sim-config.ts';
import type { World } from './world.ts';

/** All faults that a scenario can choose from. Define new faults in `faults-of-*.ts`, and add new groups here. */
export const FAULTS: readonly Fault[] = [
  ...HOST_FAULTS,
  ...DELAY_FAULTS,
  ...NETWORK_FAULTS,
  ...SCHEDULER_FAULTS,
  ...ZOOKEEPER_FAULTS,
  TEAR_DOWN,
  ...RECORD_FAULTS,
  ...OPERATOR_FAULTS,
  ...MESOS_FAULTS,
  ...SCALING_FAULTS,
  ...POD_COMMANDS,
  ...MOVE_FAULTS,
  ...SPARE_FAULTS,
  ...CLOCK_FAULTS,
  ...SPACE_FAULTS,
  ...ROLLOUT_FAULTS,
  ...QUOTA_FAULTS,
  ...ARCHIVE_FAULTS,
];

/** The faults that can happen in this world now. */
export function faultsIn(world: World, storage: SimStorage): readonly Fault[] {
  return FAULTS.filter(
    ({ on, possible }) => (on === undefined || on.includes(storage)) && possible?.(world) !== false,
  );
}

export function losesData({ losesDataOn }: Fault, storage: SimStorage): boolean {
  return losesDataOn?.includes(storage) === true;
}
