import type { Master } from './master-state.ts';
import type { Registry } from './registry.ts';

/** Returns the state that must survive a master failover. */
export function registryOf(master: Master): Registry {
  const agents = [...master.agents.values()].map(({ id, description }) => [id, description] as const);
  return {
    schemaVersion: 1,
    admitted: Object.fromEntries([...master.recoveredAgents, ...agents]),
    unreachable: Object.fromEntries(master.unreachableAgents),
    gone: [...master.goneAgents],
    drains: Object.fromEntries(master.drains),
    deactivated: [...master.deactivated],
    schedule: master.maintenance,
  };
}

/** Restores the state stored by the previous leader, and sets a deadline for agents to re-register. */
export function recover(master: Master, registry: Registry): void {
  for (const [id, description] of Object.entries(registry.admitted)) {
    master.recoveredAgents.set(id, description);
  }
  if (master.recoveredAgents.size > 0) {
    master.recoveredDueMs = master.now.monotonicMs + master.config.agentReregisterTimeoutMs;
  }
  for (const [id, since] of Object.entries(registry.unreachable)) master.unreachableAgents.set(id, since);
  for (const [id, drain] of Object.entries(registry.drains)) master.drains.set(id, drain);
  for (const id of registry.deactivated) master.deactivated.add(id);
  for (const id of registry.gone) master.goneAgents.add(id);
  master.maintenance = registry.schedule;
}
