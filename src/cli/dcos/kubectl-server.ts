import { printable } from '../../base/printable-text.ts';
import { findControlPlane } from '../../runtime/dcos/control-plane.ts';
import { configuredCluster } from '../../runtime/http/dcos-settings.ts';
import { reportFailure } from '../failure.ts';

/* The program that `kubectl.sh` runs first. It prints the URL of kube-apiserver. */

try {
  const app = process.env['DCOS_KUBECTL_SERVICE_NAME'] || 'kubernetes';
  const url = await findControlPlane(await configuredCluster(process.env), app, (notice) => {
    for (const line of notice.split('\n')) process.stderr.write(`dcos kubectl: ${printable(line)}\n`);
  });
  // Do not wait for the copies that have not answered.
  process.stdout.write(`${url}\n`, () => process.exit(0));
} catch (error) {
  process.exit(await reportFailure(error, 'dcos kubectl'));
}
