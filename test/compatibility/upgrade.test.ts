import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import type { ArchiveSurvey } from '../../src/backup/upkeep/survey.ts';
import type { Ledger } from '../../src/drills/ledger.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { missingFromData } from '../archive/checks.ts';
import { restoreSnapshot } from '../archive/lone-etcd.ts';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { startServer } from '../follow/server.ts';
import { expectSameMembers, outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { startWriter } from '../production/writer.ts';
import { startProxy, temporaryDirectory } from '../proxy/proxy-process.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { freePorts, until } from '../wait.ts';
import { LAST_RELEASE, releasedProgram } from './released-program.ts';

const command = async (...args: readonly string[]): Promise<string> =>
  outputOf(await runCli(args, {}, null, PHASE_MS_MAX));

/** Resolves once the follower has archived everything up to the revision. */
async function awaitFollowed(port: number, revision: bigint): Promise<void> {
  await until(`the follower to archive revision ${revision}`, PHASE_MS_MAX, async () => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/follower`, {
      signal: AbortSignal.timeout(PHASE_MS_MAX),
    });
    const { archive } = (await response.json()) as {
      archive: { archivedRevision: string; lastFull: unknown };
    };
    return archive.lastFull !== null && BigInt(archive.archivedRevision) >= revision;
  });
}

async function expectUnbrokenHistory(context: TestContext, archive: string, ledger: Ledger): Promise<void> {
  const { epochs } = JSON.parse(
    await command('backup', 'list', '--json', `--archive=${archive}`),
  ) as ArchiveSurvey;
  expect(
    epochs.map(({ restorable }) => restorable.length),
    'one epoch without a gap',
  ).toEqual([1]);
  await command('backup', 'verify', `--archive=${archive}`);

  const directory = temporaryDirectory(context);
  const [file, data] = [join(directory, 'restored.db'), join(directory, 'data')];
  await command('restore', `--archive=${archive}`, `--snapshot-file=${file}`, '--raise-by=0');
  await restoreSnapshot(scenarioEtcd(), file, data);
  expect(await missingFromData(scenarioEtcd(), data, ledger)).toEqual([]);
}

test('a cluster, its proxy and a follower are upgraded while a client writes', async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  const trial = await startRecoveryTrial(context);
  const pathOf = (name: string): string => join(trial.directory, name);
  const [proxyPort = 0, followerPort = 0] = await freePorts(2);

  const schedulerArgs = [`--archive=${trial.archive}`, `--order-key-file=${pathOf('order-key.pem')}`];
  trial.startBuilt(released, ...schedulerArgs);
  const before = await trial.inStage('closed');

  const proxyArgs = [
    ...[`--scheduler=${trial.apiUrl}`, `--proxy-token-file=${trial.proxyTokenFile}`],
    ...[
      `--listen-client-urls=127.0.0.1:${proxyPort}`,
      '--listen-metrics-urls=127.0.0.1:0',
      `--data-dir=${pathOf('proxy')}`,
    ],
  ];
  const oldProxy = await startProxy(context, proxyArgs, {}, [], released);

  let lastRevision = 0n;
  const writer = await startWriter(context, {
    endpoints: () => [oldProxy.url],
    prefix: 'upgrade/',
    onAck: (_, revision) => {
      lastRevision = BigInt(revision);
    },
  });

  const followerArgs = [
    ...[
      'backup',
      'follow',
      `--endpoints=${before.record.seats.map(clientUrlOf).join()}`,
      `--port=${followerPort}`,
    ],
    ...[
      `--archive=${pathOf('followed')}`,
      `--state-dir=${pathOf('follower')}`,
      ...(await trial.issue('follower')).flags,
    ],
  ];
  const follow = (program: string) => startServer(context, [process.execPath, program, ...followerArgs], {});
  const oldFollower = follow(released);

  const expectProgress = async (): Promise<void> => {
    await writer.awaitWrite();
    await trial.awaitArchived(lastRevision);
    await awaitFollowed(followerPort, lastRevision);
  };
  await expectProgress();

  expect(await trial.scheduler().stop()).toBe(0);
  trial.start(...schedulerArgs);
  await trial.members();
  await expectProgress();
  expect(trial.record().seats.map(({ task }) => task)).toEqual(before.record.seats.map(({ task }) => task));

  await trial.command('update', 'start');
  await trial.settled('the update', ({ seats }) =>
    seats.every(({ pinned }) => before.record.seats.every((old) => old.pinned.artifact !== pinned.artifact)),
  );
  await expectProgress();

  expect(await oldProxy.end('SIGTERM')).toBe(0);
  await startProxy(context, proxyArgs);
  await expectProgress();

  expect(await command(...followerArgs, '--check')).toMatch(/warning: without .*holds\s+the\s+archive/s);
  expect(await oldFollower.stop('SIGTERM')).toBe(0);
  await writer.awaitWrite();
  follow(PROGRAM);
  await expectProgress();

  await writer.stop();
  await trial.awaitArchived(lastRevision);
  await awaitFollowed(followerPort, lastRevision);

  const after = await trial.inStage('closed');
  expectSameMembers(before, after);
  await trial.expectAllWrites(after, writer.ledger);
  for (const archive of [trial.archive, pathOf('followed')])
    await expectUnbrokenHistory(context, archive, writer.ledger);
});
