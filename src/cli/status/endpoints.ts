import type { Command } from 'commander';
import { prettyJson, printLine } from '../common/output.ts';
import { addQueryOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';

export function register(command: Command): void {
  addQueryOptions(command)
    .argument('[kind]', 'client, peer, or etcd-servers (for kube-apiserver); default: both client and peer')
    .addHelpText('after', '\nExit code: 1 if the cluster has not formed yet, otherwise 0.')
    .action(async (kind: string | undefined, flags: QueryFlags) => {
      const client = await connect(flags);
      if (kind !== undefined) {
        process.stdout.write(await client.text(`/v1/endpoints/${encodeURIComponent(kind)}`));
        return;
      }
      // If there are no endpoints yet, this request throws an error that explains why. The response is not used.
      await client.text('/v1/endpoints/client');
      const { endpoints } = await client.view();
      if (flags.json === true) process.stdout.write(`${prettyJson(endpoints)}\n`);
      else
        for (const [name, urls = []] of Object.entries(endpoints))
          for (const url of urls) printLine(`${name.padEnd(6)}  ${url}`);
    });
}
