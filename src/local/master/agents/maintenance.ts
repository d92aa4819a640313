import { type Master, newestFirst } from '../state/master-state.ts';
import type { MaintenanceWindow } from '../state/registry.ts';
import { allocateSoon } from '../state/sending.ts';
import { withdrawOffers } from './agent-loss.ts';

/** Replaces the maintenance schedule. As in Mesos, all offers are rescinded and resent even if nothing changed. */
export function scheduleMaintenance(master: Master, windows: readonly MaintenanceWindow[]): void {
  master.maintenance = windows;
  for (const agent of newestFirst(master.agents)) {
    withdrawOffers(master, agent.id);
    master.inverseAnswers.delete(agent.id);
    for (const framework of master.frameworks.values()) framework.inverseFilters.delete(agent.id);
    allocateSoon(master, agent.id);
  }
}
