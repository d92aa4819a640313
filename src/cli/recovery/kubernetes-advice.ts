import { printable } from '../../base/printable-text.ts';
import type { KubernetesPreview, RestorePreview } from '../../protocol/api/recoveries.ts';

/* A raised revision makes Kubernetes list its objects again, but does not clear what its programs have concluded. */

const COLLECTOR =
  'its garbage collector remembers deleted owners, and would delete the objects of those that come back';
const OTHERS = 'restart kube-scheduler, the kubelets and your operators';

export const AFTER_RESTORE = `Now start or restart kube-controller-manager. Then ${OTHERS}.`;
export const AFTER_LOSS = `If Kubernetes uses this cluster, restart kube-controller-manager, unless our package runs it: ${COLLECTOR}. Then ${OTHERS}.`;

const STOP_CONTROLLERS =
  `kube-controller-manager on every control plane until the restore has finished: ${COLLECTOR}. ` +
  `Afterwards, ${OTHERS}.`;

/** Says that a controller manager runs, or may run, which needs a consent of its own. Returns `null` otherwise. */
export function describeRunningControllers({ controllers, kubernetes }: RestorePreview): string | null {
  if (controllers === undefined) return null;

  const { leases, notObserved } = controllers;
  if (leases.length > 0)
    return `WARNING: a kube-controller-manager runs, and renews ${printable(leases.join(', '))}. Stop ${STOP_CONTROLLERS}`;
  if (notObserved === null || kubernetes?.isCertain !== true) return null;

  return `WARNING: a kube-controller-manager may run. Its lease was not seen to expire (${notObserved}). Stop ${STOP_CONTROLLERS}`;
}

/** For a controller manager that holds no lease, as under `--leader-elect=false`. */
export function describeUnseenControllers({ isCertain }: KubernetesPreview): string {
  return `${isCertain ? 'The data is Kubernetes’. Stop' : 'If the data is Kubernetes’, stop'} ${STOP_CONTROLLERS}`;
}

export function encryptionWarnings({ retiredKeys, notCompared }: KubernetesPreview): string[] {
  const warnings: string[] = [];

  if (retiredKeys.length > 0) {
    warnings.push(
      `WARNING: restored values are stored with ${retiredKeys.join(', ')}, and no present value of their kind is. ` +
        'Make sure first that the encryption configuration of every kube-apiserver has that. Otherwise nobody can list ' +
        'their kind, and kube-apiserver may not start.',
    );
  }
  if (notCompared !== null) {
    warnings.push(
      `The encryption keys were not compared: ${notCompared}. If kube-apiserver encrypts values, make sure that it ` +
        'still has the keys that it had then.',
    );
  }
  return warnings;
}
