import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { createConnector } from '../../src/runtime/http/connector.ts';
import { endpointAt } from '../member-access.ts';
import { skipWithout } from '../needs.ts';
import { clock, until } from '../wait.ts';
import { expectArchiveMatchesMembers, fullsIn } from './archive-matches-members.ts';
import { consecutiveReleases, releaseOf } from './releases.ts';
import { type OperationsTrial, PHASE_MS_MAX, startTrial } from './trial.ts';

/*
 * A cluster is downgraded by one minor version with etcd's own procedure while a client writes steadily. No
 * write is lost, and the downgrade can be cancelled until it is complete.
 */

const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];

let openTrial: OperationsTrial | undefined;

beforeEach((context) => skipWithout(context, 'setpriv'));
afterEach(async ({ task }) => {
  await openTrial?.end(task.result?.state === 'fail');
  openTrial = undefined;
});

const isRolledOut = ({ rollout }: ClusterRecord): boolean => rollout === null;
const versionsOf = async (trial: OperationsTrial): Promise<readonly (string | null)[]> =>
  (await trial.scheduler().view()).members.map(({ etcdVersion }) => etcdVersion);

async function restartWith(trial: OperationsTrial, ...args: readonly string[]): Promise<void> {
  await trial.scheduler().stop();
  trial.start(...args);
}

/** Returns the cluster version and the downgrade target that each member reports. */
async function clusterVersionsOf(trial: OperationsTrial): Promise<readonly string[]> {
  return await Promise.all(
    trial.record().seats.map(async (seat) => {
      const endpoint = endpointAt(clientUrlOf(seat));
      const connector = createConnector({ identity: () => endpoint.identity?.() ?? null });
      const client = createEtcdClient(endpoint, clock, connector.http);
      try {
        const signal = AbortSignal.timeout(5_000);
        const { downgradeTo } = await client.status(signal);
        return `${await client.clusterVersion(signal)}, ${downgradeTo === null ? 'stays' : `to ${downgradeTo}`}`;
      } finally {
        client.close();
        await connector.close();
      }
    }),
  );
}

test('etcd is downgraded member by member without losing a write, while schedulers are killed', async (context) => {
  const [older, newer] = consecutiveReleases(context, ({ minor, patch }) => minor > 4 || patch >= 32);
  const [from, to] = [newer.version.minor, older.version.minor];
  const archive = join(mkdtempSync(join(tmpdir(), 'etcd-mesos-downgrade-')), 'archive');
  const archived = ['--archive', archive, '--archive-proof-interval', '1s'];
  const trial = await startTrial(`downgrade-${from}-${to}`, {
    agents: 3,
    schedulerArgs: ['--etcd-binary', newer.path, ...archived],
  });
  openTrial = trial;
  await until('the cluster version to match the member version', PHASE_MS_MAX, async () =>
    (await clusterVersionsOf(trial)).every((version) => version === `3.${from}.0, stays`),
  );
  await until('archiving to start', PHASE_MS_MAX, async () => {
    const { archive: view } = await trial.scheduler().view();
    return view?.state === 'following' && view.lastFull !== null;
  });

  const olderOptions = ['--etcd-binary', older.path, ...archived];
  await restartWith(trial, ...olderOptions);
  const report = await trial.observe(
    `${newer.version.text} to ${older.version.text}`,
    async () => {
      expect(await trial.command('update', 'start')).toContain('a full backup is taken first');
      // etcd 3.5 needs no preparation.
      await until('etcd to prepare the downgrade', PHASE_MS_MAX, async () =>
        (await clusterVersionsOf(trial)).some((version) => from === 5 || version.endsWith(`to 3.${to}.0`)),
      );
      await trial.scheduler().kill();
      trial.start(...olderOptions);
      await until('the update of the first member', PHASE_MS_MAX, () => trial.record().disruption !== null);
      await trial.scheduler().kill();
      trial.start(...olderOptions);
    },
    isRolledOut,
  );
  expect(report.outMax).toBe(1);
  expect(report.cluster.voters).toEqual(trial.initial.voters);
  expect(await versionsOf(trial)).toEqual(SLOTS.map(() => older.version.text));
  expect(await trial.command('backup', 'now', '--reason', 'a trial')).toContain('was taken and verified');
  await trial.expectNoLostWrites();
  const before = (await fullsIn(archive)).find(
    ({ reason }) => reason === `before the downgrade to etcd ${older.version.text}`,
  );
  expect(before?.etcdVersion).toBe(newer.version.text);
  await expectArchiveMatchesMembers(trial, archive, before?.revision ?? null);
  rmSync(dirname(archive), { recursive: true });
});

test('a downgrade can be cancelled midway by restarting the scheduler with the previous etcd', async (context) => {
  const [older, newer] = [releaseOf(context, 5), releaseOf(context, 6)];
  const trial = await startTrial('downgrade-left', {
    agents: 3,
    schedulerArgs: ['--etcd-binary', newer.path],
  });
  openTrial = trial;
  await restartWith(trial, '--etcd-binary', older.path);
  await trial.observe(
    'downgrade to 3.5, paused after the first member',
    async () => {
      await until('the update to be accepted', PHASE_MS_MAX, async () =>
        (await trial.command('update', 'start')).includes('one at a time'),
      );
      // A pause takes back a step that is only planned.
      await until('the update of the first member', PHASE_MS_MAX, () => trial.record().disruption?.begun);
      await trial.command('update', 'pause');
    },
    ({ rollout }) => rollout !== null && rollout.step === null,
  );
  await until('one member with the older etcd', PHASE_MS_MAX, async () => {
    return (await versionsOf(trial)).filter((version) => version === older.version.text).length === 1;
  });

  await trial.observe(
    'upgrade back to 3.6',
    async () => {
      await restartWith(trial, '--etcd-binary', newer.path);
      await trial.command('update', 'resume');
    },
    isRolledOut,
  );
  expect(await versionsOf(trial)).toEqual(SLOTS.map(() => newer.version.text));
  await until('etcd to have its previous cluster version', PHASE_MS_MAX, async () =>
    (await clusterVersionsOf(trial)).every((version) => version === '3.6.0, stays'),
  );
  await trial.expectNoLostWrites();
});
