import type { KubernetesPreview } from '../../protocol/api/recoveries.ts';

/* A raised revision makes Kubernetes list its objects again, but does not clear what its programs have concluded. */

const COLLECTOR =
  'its garbage collector remembers deleted owners, and would delete the objects of those that come back';
const OTHERS = 'restart kube-scheduler, the kubelets and your operators';

export const AFTER_RESTORE = `Now start or restart kube-controller-manager. Then ${OTHERS}.`;
export const AFTER_LOSS = `if Kubernetes uses this cluster, restart kube-controller-manager afterwards: ${COLLECTOR}. Then ${OTHERS}`;

/** The paragraphs that a restore's preview has about Kubernetes. */
export function restoreWarnings({ isCertain, retiredKeys, notCompared }: KubernetesPreview): string[] {
  const lead = isCertain ? 'The data is Kubernetes’. Stop' : 'If the data is Kubernetes’, stop';
  const warnings = [
    `${lead} kube-controller-manager on every control plane until the restore has finished: ${COLLECTOR}. ` +
      `Afterwards, ${OTHERS}.`,
  ];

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
