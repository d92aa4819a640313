import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { readAll } from '../../src/drills/ledger.ts';
import { type SchedulerProcess, startScheduler } from '../e2e/scheduler-process.ts';
import { endpointAt } from '../member-access.ts';
import { releaseFrom } from '../operations/releases.ts';
import { PHASE_MS_MAX, startTrial } from '../production/trial.ts';
import { startMesosNames } from '../proxy/cluster/mesos-names.ts';
import { closedWith } from '../readme-set-up.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';
import { makeSecretsFor, skipWithoutKubernetes, startControlPlane } from './control-plane.ts';

async function keysIn(scheduler: SchedulerProcess): Promise<readonly string[]> {
  const client = createKvClient(endpointAt((await scheduler.view()).endpoints.client[0] ?? ''), clock);
  return [...(await readAll(client, '/', AbortSignal.timeout(PHASE_MS_MAX)).finally(client.close)).keys()];
}

test('two control planes share one etcd by prefixes, and one keeps its events in a second etcd', async (context) => {
  skipWithoutKubernetes(context);
  const args = [
    '--etcd-binary',
    releaseFrom(context, 5).path,
    '--cluster-size',
    '1',
    '--artifact',
    'checkout',
  ];
  const trial = await startTrial('sharing', 2);
  const main = trial.start(...args);
  const events = startScheduler({
    masterUrl: trial.mesos.masterAddress,
    directory: join(trial.directory, 'events'),
    args: [...args, '--framework-name', 'etcd-events', '--cpus', '0.1', '--mem', '256', '--disk', '1024'],
    environment: closedWith(trial),
  });
  context.onTestFinished(async ({ task }) => {
    await events.stop();
    await trial.end(task.result?.state === 'fail');
  });
  const dnsServer = (await startMesosNames(context, trial.mesos)).address;
  for (const [name, options] of Object.entries({
    red: { 'events-framework-name': 'etcd-events' },
    blue: {},
  })) {
    const kubernetes = {
      ...options,
      'etcd-prefix': `/${name}`,
      'etcd-tls': true,
      'apiserver-args': '--bind-address=127.0.0.1',
    };
    const app = renderKubernetes({ kubernetes, mesos: { master: trial.mesos.masterAddress } });
    const secrets = makeSecretsFor(trial, name);
    const { api } = await startControlPlane(context, app, { directory: trial.directory, secrets, dnsServer });
    // The second control plane would get a conflict if it could see the first one's objects.
    await api.json('POST', '/api/v1/namespaces', { metadata: { name: 'same' } });
    await api.json('POST', '/api/v1/namespaces/same/events', {
      metadata: { name: 'e' },
      involvedObject: { namespace: 'same' },
    });
    expect((await api.request('GET', `${app.healthChecks[0].path}&verbose`, undefined, '')).text).not.toMatch(
      /\]etcd\S* ok/,
    );
  }
  const ours = async (scheduler: SchedulerProcess) =>
    (await until('the keys', PHASE_MS_MAX, () => keysIn(scheduler))).filter((key) =>
      /\/(namespaces\/same|events\/same\/e)$/.test(key),
    );
  expect(await ours(main)).toEqual(['/blue/events/same/e', '/blue/namespaces/same', '/red/namespaces/same']);
  expect(await ours(events)).toEqual(['/red/events/same/e']);
});
