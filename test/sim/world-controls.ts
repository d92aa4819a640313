import { assert } from '../../src/base/assert.ts';
import type { RecoveryFaults } from './recovery/sim-recovery.ts';
import type { SimArchive } from './sim-archive.ts';
import type { WorldBasics } from './world-basics.ts';
import type { CheckControls } from './world-checks.ts';
import type { ClientControls } from './world-clients.ts';
import type { EtcdControls } from './world-etcd.ts';
import type { HostControls } from './world-hosts.ts';
import type { MasterControls } from './world-master.ts';
import type { OperatorControls } from './world-operator.ts';
import type { ProblemControls } from './world-problems.ts';
import type { RecordControls } from './world-record.ts';
import type { SchedulerControls } from './world-schedulers.ts';
import type { SizeControls } from './world-size.ts';
import type { StepControls } from './world-steps.ts';
import type { TaskControls } from './world-tasks.ts';

/** The models that a scenario uses directly. */
export interface Models
  extends Pick<WorldBasics, 'clock' | 'network' | 'story' | 'hosts' | 'hostnameOf' | 'sickHost' | 'tls'> {
  /** `null` if nothing is archived. */
  readonly archive: SimArchive | null;
  readonly recoveryFaults: RecoveryFaults;
}

/**
 * An entire Mesos cluster with schedulers, supervisors and etcd, simulated in one process in virtual time.
 * A new control goes into the part that owns the state which it changes.
 */
export interface World
  extends Models,
    CheckControls,
    ClientControls,
    EtcdControls,
    HostControls,
    MasterControls,
    OperatorControls,
    ProblemControls,
    RecordControls,
    SchedulerControls,
    SizeControls,
    StepControls,
    TaskControls {}

type Joined<Parts> = Parts extends readonly [infer First, ...infer Rest] ? First & Joined<Rest> : unknown;

/** Keeps getters alive, which a spread would read only once. */
export function joinControls<Parts extends readonly object[]>(...parts: Parts): Joined<Parts> {
  const joined = {};
  for (const part of parts) {
    for (const name of Object.keys(part)) assert(!(name in joined), `two parts have the control ${name}`);
    Object.defineProperties(joined, Object.getOwnPropertyDescriptors(part));
  }
  return joined as Joined<Parts>;
}
