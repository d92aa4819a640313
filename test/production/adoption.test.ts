import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { expectSameMembers, PHASE_MS_MAX, startTrial, type Trial } from './trial.ts';

/*
 * Tests adoption when only a cluster's volumes remain. All its processes have exited, the framework is torn down, and
 * the scheduler's state is lost. The reservation labels identify the cluster.
 * A closed cluster would lose the key of its CA too, which test/tls/lost-ca-key.test.ts covers.
 */

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  trial = await startTrial('adoption', 4, { isOpen: true });
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

test.for(['the same order key', 'another order key'])(
  'a cluster is restored from its volumes alone, with %s',
  async (key) => {
    const keyOf = (name: string): string[] => ['--order-key-file', join(trial.directory, `${name}.pem`)];
    const first = trial.start(...keyOf('first'));
    const formed = await trial.settled('three members');
    const { ledger, stop } = await trial.startWriter();
    expect(await first.stop()).toBe(0);
    await stop();
    await trial.callMaster({
      type: 'TEARDOWN',
      teardown: { framework_id: { value: formed.record.framework.id } },
    });
    await until('every etcd to exit', PHASE_MS_MAX, () => etcdProcesses(formed.record.cluster).length === 0);
    trial.deleteState();

    trial.start(...keyOf(key === 'another order key' ? 'second' : 'first'));
    const after = await trial.settled('three members again');
    expectSameMembers(formed, after);
    expect(after.record.framework.id).not.toBe(formed.record.framework.id);
    expect(trial.story().some((text) => text.startsWith('found 3 seats'))).toBe(true);
    await trial.expectAllWrites(after, ledger);
    await (await trial.startWriter()).awaitWrite();
  },
);
