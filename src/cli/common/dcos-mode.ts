import { assert } from '../../base/assert.ts';
import type { DcosService } from '../../runtime/http/cosmos.ts';
import type { SchedulerRoute } from '../../runtime/http/scheduler-client.ts';

/** What the commands do differently when the program runs as `dcos etcd`. */
export interface DcosMode {
  /** Finds the attached cluster and the selected service. */
  service(): Promise<DcosService>;
  /** Finds the route to the selected service through the Admin Router. */
  route(): Promise<SchedulerRoute>;
  /** Turns the `etcd-mesos` commands in a message into `dcos etcd` commands for the selected service. */
  reword(message: string): string;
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

/** In DC/OS mode, changes the commands in a message to `dcos etcd …`. Do not use this on JSON or other data. */
export function withOwnCommands(message: string): string {
  return current?.reword(message) ?? message;
}

/** Describes the last step of an uninstall on DC/OS. Marathon would restart a scheduler that was only stopped. */
export function howToRemoveService(service: string): string {
  return `run dcos package uninstall etcd --app-id=${service} unless you already have`;
}
