import { type LocalCheckReport, runCheck } from '../../drills/check-steps.ts';
import { openEtcdAccess } from '../drills/etcd-access.ts';
import { originOf, trialWorld } from '../drills/trial-world.ts';
import type { LocalTrial } from './local-up.ts';

/** Runs `etcd-mesos local up --check`. It injects four faults under write load and checks that the cluster recovers. */
export async function runLocalCheck(
  trial: LocalTrial,
  { note, signal }: { readonly note: (line: string) => void; readonly signal: AbortSignal },
): Promise<LocalCheckReport> {
  note('waiting for a healthy cluster');
  await trial.follow(
    ({ health, size }) => health.state === 'healthy' && health.healthyVoters === size,
    signal,
  );
  signal.throwIfAborted();
  const { access, close } = await openEtcdAccess(trial.api);
  const world = trialWorld(trial, access, {
    source: trial.directory,
    timeouts: { copy: {}, production: {} },
    objectives: {},
    origin: originOf(null),
    progress: { happened: () => undefined, waiting: () => undefined },
  });
  return await runCheck(world, note, signal).finally(close);
}
