import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import { optionSpec, type SchedulerOptions } from '../../protocol/options/options.ts';
import { EXIT } from '../../runtime/exit-code.ts';
import { ADOPTION_ADVICE } from '../setup/adoption-note.ts';
import { SetupError } from '../setup/setup.ts';
import type { Observation } from './plan.ts';

/* Finds out whose the installed service is (rule H9). */

/** Whether another directory's service has been installed over this directory's cluster, or has no cluster at all. */
export function isIntruder({ wanted, sighting }: Observation): boolean {
  if (sighting.state === 'failed') return sighting.exit.code === EXIT.otherCluster;
  if (sighting.state !== 'answers') return false;

  // A scheduler of an earlier release runs with whichever key it finds.
  const option = optionSpec('orderKeyFile').name;
  const running = sighting.view.scheduler.files?.[option]?.atStart;
  return running != null && running === wanted.digests[option]?.digest;
}

export function whyAnotherCluster({
  wanted,
  service: { installed },
  sighting,
  acceptsToken,
}: Observation): string | null {
  if (installed === null) return null;
  if (installed.fingerprint !== null)
    return installed.fingerprint === wanted.fingerprint ? null : 'it has another order key';
  if (wanted.adoption !== undefined) {
    if (sighting.state !== 'answers') return 'no scheduler answers that could show the adopted cluster';
    return sighting.view.cluster === wanted.adoption.cluster ? null : 'it is not the adopted one';
  }
  if (acceptsToken !== null)
    return acceptsToken ? null : 'its scheduler accepts none of the directory’s tokens';
  if (installed.options === null) return 'no scheduler answers, and its options cannot be read';
  if (installed.options.orderKeyFile === null && wanted.fingerprint !== null)
    return 'it has another order key';
  const shapeOf = ({ size, archive, archiveCopy }: SchedulerOptions): string =>
    `size ${size ?? DEFAULT_CLUSTER_SIZE} and backups in ${[archive, archiveCopy].filter(Boolean).join(' and ')}`;
  const shape = shapeOf(installed.options);
  return shape === shapeOf(wanted.options) ? null : `no scheduler answers, and it has ${shape}`;
}

/** What helps if the service is the operator's own after all. Empty for one that names another order key. */
export function adviceIfBare({ wanted, service, sighting }: Observation): string {
  if (service.installed?.fingerprint !== null) return '';
  if (wanted.adoption === undefined || sighting.state === 'answers') return `${ADOPTION_ADVICE}\n`;
  return 'If it is the adopted service, repeat your command once its scheduler answers.\n';
}

export function anotherCluster(name: string, why: string, advice = ''): SetupError {
  return new SetupError('other-cluster', `${name} seems to belong to another cluster: ${why}`, {
    hint:
      'Nothing was changed. Use that cluster’s directory, or run init with another --framework-name.\n' +
      advice +
      'To give the service this directory all the same, add --replace-service. That may cost the other cluster its members.',
  });
}

export function twinError(name: string, twin: string): SetupError {
  return new SetupError('other-cluster', `the app ${twin} already runs schedulers with this framework name`, {
    hint:
      `Nothing was changed. To let ${name} take its place, delete that app first. For a second cluster, run init with another --framework-name.\n` +
      `${ADOPTION_ADVICE}\n` +
      'If that app uses another Mesos, add --replace-service, which leaves it running.',
  });
}
