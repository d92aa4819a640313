import { printable } from '../../base/printable-text.ts';
import { prepareKubectl } from '../../runtime/dcos/kubectl-checks.ts';
import { configuredCluster } from '../../runtime/http/dcos-settings.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { reportFailure } from '../failure.ts';

/* The program that `kubectl.sh` runs first, with the path of kubectl and its arguments. It prints kube-apiserver's URL. */

try {
  const url = await prepareKubectl({
    cluster: await configuredCluster(process.env),
    app: process.env['DCOS_KUBECTL_SERVICE_NAME'] || 'kubernetes',
    kubectl: process.argv[2] ?? 'kubectl',
    words: process.argv.slice(3),
    clock: createSystemClock(),
    warn: (notice) => {
      for (const line of notice.split('\n')) process.stderr.write(`dcos kubectl: ${printable(line)}\n`);
    },
  });
  // Do not wait for the copies that have not answered.
  process.stdout.write(`${url}\n`, () => process.exit(0));
} catch (error) {
  process.exit(await reportFailure(error, 'dcos kubectl'));
}
