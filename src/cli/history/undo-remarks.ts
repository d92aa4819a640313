import { countOf } from '../../base/quantities.ts';
import type { PreparedUndo } from '../../undo/ports.ts';
import type { Remark } from '../../undo/remarks.ts';
import { paragraph } from '../common/text-layout.ts';
import { shownKey } from './object-lists.ts';

/* The warnings of a preview. Each appears only with the keys to which it applies. */

const REMARKS: Readonly<Record<Remark, (count: number) => string>> = {
  withoutLease: (count) => `${countOf(count, 'key')} will have no lease, and will never expire:`,
  unmarked: () =>
    'These lose their mark for deletion, but a controller may remember it and delete what they own. Afterwards, ' +
    'RESTART kube-controller-manager, and any operator that has a finalizer on them:',
  encrypted: (count) =>
    `${countOf(count, 'object')} cannot be read, probably because Kubernetes encrypts them. They are copied as they ` +
    'are, and kube-apiserver must still have their key. Their owners and addresses cannot be checked:',
  oldGeneration: () =>
    'These are encrypted, so they keep their OLD GENERATION. A controller that has observed it may do nothing until ' +
    'their spec changes. Afterwards, the work of their controllers must be checked:',
  volumeClaim: () => 'Check the volumes of these PVCs. Erased data does not come back:',
  ownerWasGone: () =>
    'If the garbage collector is still busy with the accident, it takes owners that come back for gone, and ' +
    'Kubernetes would ERASE these. To be sure, restart kube-controller-manager before you go on:',
  nodePort: (count) =>
    `For up to 3 minutes, Kubernetes may give the node ports of ${countOf(count, 'Service')} to a new one:`,
  loadBalancer: () => 'A load balancer that was removed is made anew, perhaps with another address:',
  node: () =>
    'These nodes get their old status. If a machine is off, Kubernetes may send pods to it until it has noticed that:',
  keepsBrokenPod: () =>
    'A StatefulSet does not replace a pod that is not ready. Afterwards, DELETE each such pod of these with ' +
    'kubectl delete pod, or it stays broken:',
  runsAgain: () => 'These are not known to have finished, and will RUN AGAIN:',
  catchesUp: () => 'These may RUN at once, to make up for a run that they have missed:',
};

/** Work that is repeated, or may be left undone, is always named in full. */
const NEVER_CUT: readonly Remark[] = ['runsAgain', 'catchesUp', 'oldGeneration'];

export function remarkLines({ plan, etcdPrefixes }: PreparedUndo, namesMax: number): string[] {
  return (Object.keys(REMARKS) as Remark[]).flatMap((remark) => {
    const found = plan.remarks.get(remark);
    if (found === undefined) return [];

    const keys = NEVER_CUT.includes(remark) ? found.keys : found.keys.slice(0, namesMax);
    const names = keys.map((key) => shownKey(key, etcdPrefixes));
    if (found.count > keys.length) names.push(`and ${found.count - keys.length} more`);
    return ['', ...paragraph(REMARKS[remark](found.count)), ...names.map((name) => `    ${name}`)];
  });
}
