import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { reportSchema } from '../../src/protocol/record/recovery.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { runCli } from '../cli/run-cli.ts';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { lacks, lacksZooKeeper } from '../needs.ts';
import { SETTLE_MS, startSeveral } from '../production/several-schedulers.ts';
import { outputOf } from '../production/trial.ts';
import { expectAllWrites } from '../production/writer.ts';
import { until } from '../wait.ts';
import { statusOf } from './clients.ts';

const s3Program = s3ServerProgram();

test.skipIf(s3Program === null || lacks('etcd', 'setpriv') || lacksZooKeeper())(
  'a recovery from an encrypted S3 archive is approved through a standby, and ZooKeeper gets the new endpoints',
  async () => {
    const s3 = await startS3Server(s3Program ?? '');
    onTestFinished(s3.close);
    const { environment } = s3;
    for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    const world = await startSeveral();
    onTestFinished(({ task }) => world.close(task.result?.state === 'fail'));
    const { cluster, tokenFile } = world;
    const keyFile = `${tokenFile}.archive-key`;
    writeFileSync(keyFile, 'ab'.repeat(32), { mode: 0o600 });
    const archiveOptions = (prefix: string): string[] => [
      `--archive=s3://${s3.bucket}/etcd`,
      `${prefix}s3-endpoint=${s3.front.endpoint}`,
      `${prefix}s3-path-style`,
      `${prefix}key-file=${keyFile}`,
    ];
    const cli = async (...words: string[]) => await runCli(words, environment, null, SETTLE_MS);
    const awaitEndpoints = async (seats: readonly Seat[]) =>
      await until('the endpoints in ZooKeeper', SETTLE_MS, async () => {
        const { data } = await (await world.client.session()).get(world.nodes.endpoints);
        const { client } = JSON.parse(Buffer.from(data).toString()) as { client: string[] };
        expect(client.toSorted()).toEqual(seats.map(clientUrlOf).toSorted());
        return client.toSorted();
      });

    const args = [...archiveOptions('--archive-'), '--auto-reseed=false'];
    await world.awaitLeader([world.start('first', { args })]);
    const standby = world.start('second', { args });
    const { seats } = (await world.settled('three members')).record;
    const oldEndpoints = await awaitEndpoints(seats);
    await until('a full backup', SETTLE_MS, async () => (await standby.view()).archive?.lastFull);
    const writer = await world.startWriter();
    await until('50 writes', SETTLE_MS, () => writer.ledger.acknowledged() >= 50);
    await writer.stop();
    await until('all writes to be archived', SETTLE_MS, async () => {
      const { archive } = await standby.view();
      const statuses = await Promise.all(seats.map(statusOf));
      return statuses.every(({ revision }) => revision === archive?.archivedRevision);
    });

    // All disks are lost. One host stays away, so that the endpoints must change.
    const agents = seats.map((seat) =>
      cluster.agents.findIndex(({ hostname }) => hostname === seat.hostname),
    );
    await Promise.all(agents.map((agent) => cluster.killHost(agent)));
    await Promise.all(agents.map((agent) => cluster.markGone(agent)));
    await Promise.all(agents.slice(1).map((agent) => cluster.rebuildAgent(agent)));
    await until('the scheduler to ask', SETTLE_MS, async () => {
      return (await standby.view()).recovery.outlook?.state === 'asking';
    });

    const recover = ['recover', '--yes', '--json', '--scheduler', standby.url()];
    expect((await cli(...recover)).stderr).toContain('token');
    expect(await world.record()).toMatchObject({ recovery: null, recoveries: [] });
    const report = reportSchema.parse(JSON.parse(outputOf(await cli(...recover, '--token-file', tokenFile))));
    expect(report.result).toMatchObject({ epoch: 2, sourceSeat: null });
    expect((await standby.liveness()).role).toBe('standby');

    const { record } = await world.settled(
      'epoch 2',
      ({ recoveries }) => recoveries[0]?.state === 'finished',
    );
    await expectAllWrites(record, writer.ledger);
    expect(await awaitEndpoints(record.seats)).not.toEqual(oldEndpoints);
    outputOf(await cli('backup', 'verify', ...archiveOptions('--')));
    expect(outputOf(await cli('recovery', 'list', ...archiveOptions('--')))).toContain(report.id);
  },
);
