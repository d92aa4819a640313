import type { Trial } from './trial.ts';

/** Fetches a machine's maintenance status, including the framework's responses to inverse offers. */
export async function drainingMachine(trial: Trial, hostname: string): Promise<DrainingMachine | undefined> {
  const response = (await trial.callMaster({ type: 'GET_MAINTENANCE_STATUS' })) as MaintenanceStatus;
  const machines = response.get_maintenance_status.status.draining_machines ?? [];
  return machines.find(({ id }) => id.hostname === hostname);
}
interface DrainingMachine {
  readonly id: { readonly hostname: string; readonly ip: string };
  readonly statuses?: readonly { readonly status: string }[];
}
interface MaintenanceStatus {
  readonly get_maintenance_status: {
    readonly status: { readonly draining_machines?: readonly DrainingMachine[] };
  };
}

export const isAccepted = (machine: DrainingMachine | undefined): boolean =>
  machine?.statuses?.some(({ status }) => status === 'ACCEPT') === true;
