import type { Command } from 'commander';
import { CosmosError, describeService } from '../../runtime/http/cosmos.ts';
import { selectedService } from '../common/dcos-mode.ts';
import { prettyJson } from '../common/output.ts';

/** Registers `dcos etcd describe`, whose output is a valid options file. */
export function register(command: Command): void {
  command.action(async () => {
    const service = await selectedService();
    const { resolvedOptions = null } = await describeService(service);
    if (resolvedOptions === null) {
      throw new CosmosError('no-options', `DC/OS has not stored the options of ${service.name}`, {
        hint: `Run dcos marathon app show ${service.name} to see its app.`,
      });
    }
    process.stdout.write(`${prettyJson(resolvedOptions)}\n`);
  });
}
