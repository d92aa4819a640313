import type { Command } from 'commander';
import { registerRoles } from './local-roles.ts';
import { registerUp } from './local-up.ts';

/** Registers `etcd-mesos local`, which runs a test cluster or individual local Mesos processes. */
export function register(command: Command): void {
  registerUp(command);
  registerRoles(command);
}
