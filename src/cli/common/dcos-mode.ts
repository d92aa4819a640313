import { assert } from '../../base/assert.ts';
import type { DcosService } from '../../runtime/http/cosmos.ts';
import type { SchedulerRoute } from '../../runtime/http/scheduler-client.ts';

/** What the commands do differently when the program runs as `dcos etcd`. */
export interface DcosMode {
  /** Finds the attached cluster and the selected service. */
  service(): Promise<DcosService>;
  /** Finds the route to the selected service through the Admin Router. */
  route(): Promise<SchedulerRoute>;
  /** Waits until no scheduler from before the app's last update runs. */
  awaitNewScheduler(): Promise<void>;
  /** Whether a request had to wait for a scheduler that Marathon was starting. */
  hasWaited(): boolean;
  /** Returns `dcos etcd` for the selected service, or `null` if that does not offer the command. */
  programFor(command: string): string | null;
}

let current: DcosMode | null = null;

/** Call this once, before any command is registered. */
export function enterDcosMode(mode: DcosMode): void {
  current = mode;
}

/** Returns `null` if the program runs as `etcd-mesos`. */
export function dcosMode(): DcosMode | null {
  return current;
}

export async function selectedService(): Promise<DcosService> {
  assert(current !== null, 'only commands of dcos etcd have a service');
  return await current.service();
}

/** Describes the last step of an uninstall on DC/OS. Marathon would restart a scheduler that was only stopped. */
export function howToRemoveService(service: string): string {
  return `run dcos package uninstall etcd --app-id=${service} unless you already have`;
}
