import { describe, expect, test } from 'vitest';
import { alarmsIn, newAlarmId } from '../../src/protocol/record/move.ts';
import { until } from '../wait.ts';
import { etcdBinaries } from './binaries.ts';
import { awaitLeader, type PlainEtcd, startPlainCluster } from './plain-cluster.ts';

/* What a move from a running etcd relies on. */

const STEP_MS_MAX = 60_000;
const soon = (): AbortSignal => AbortSignal.timeout(5_000);
const [ALARM, EARLIER] = [newAlarmId('0123456789'), newAlarmId('abcdefabcd')];

describe.each(etcdBinaries())('etcd $version.text', (binary) => {
  test('an alarm for a member that does not exist fences all members, whichever restart or lead', async (context) => {
    const cluster = await startPlainCluster(binary, 3);
    context.onTestFinished(cluster.close);
    await awaitLeader(cluster);
    let members = [...cluster.members];
    const change = (work: (member: PlainEtcd) => Promise<unknown>): Promise<unknown> =>
      until('the change', STEP_MS_MAX, () => Promise.any(members.map(work)).then(() => true));
    const restart = async (
      victims: readonly PlainEtcd[],
      meanwhile?: () => Promise<unknown>,
    ): Promise<void> => {
      for (const { process } of victims) process.signal('SIGKILL');
      await Promise.all(victims.map(({ process }) => process.exit));
      await meanwhile?.();
      members = await Promise.all(
        members.map(async (one) => (victims.includes(one) ? await cluster.restart(one) : one)),
      );
    };
    /** The revision, the alarms and the result of a write, for each member. */
    const states = () =>
      Promise.all(
        members.map(({ client, keys }) =>
          until('a quorum', STEP_MS_MAX, async () => {
            await client.confirmQuorum(soon());
            const { revision, errors } = await client.status(soon());
            const isRefused = await keys.put('key', 'value', soon()).then(
              () => false,
              (error: Error) => error.message.includes('corrupt cluster') || Promise.reject(error),
            );
            return { revision, alarms: alarmsIn(errors), isRefused };
          }),
        ),
      );
    const fenced = members.map(() => ({ revision: '1', alarms: [ALARM], isRefused: true }));

    await restart(members.slice(2), () => change(({ keys }) => keys.raiseAlarm(ALARM, 'CORRUPT', soon())));
    expect(await states()).toEqual(fenced);
    const statuses = await Promise.all(members.map(({ client }) => client.status(soon())));
    const leaders = members.filter((_, at) => statuses[at]?.leaderId === statuses[at]?.memberId);
    await restart(leaders, () => change(({ client }) => client.confirmQuorum(soon())));
    expect(await states()).toEqual(fenced);
    await restart(members);
    await change(({ client }) => client.disarm(EARLIER, 'CORRUPT', soon()));
    expect(await states()).toEqual(fenced);

    await change(({ client }) => client.disarm(ALARM, 'CORRUPT', soon()));
    await restart(members);
    expect(await states()).toMatchObject(members.map(() => ({ alarms: [], isRefused: false })));
  });
});
