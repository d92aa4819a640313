import { expect, test } from 'vitest';
import { PROGRAM } from '../built-program.ts';
import { READ_LOG } from '../member/recovery/job-orders.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import {
  finishJob,
  memberFor,
  startDrafts,
  withKeys,
  writeDrafts,
} from '../real-etcd/supervised-recovery.ts';
import { releasedProgram, WITH_START } from './released-program.ts';

test.for([
  ['0.6', 'this release'],
  ['this release', '0.6'],
] as const)(
  'a supervisor of %s builds the data of a recovery for one of %s',
  async ([builds, fetches], context) => {
    const programs = { '0.6': await releasedProgram(context, WITH_START), 'this release': PROGRAM };
    const builder = await memberFor(context, scenarioEtcd().path, 0);
    const fetcher = await memberFor(context, scenarioEtcd().path, 1);
    await builder.start({ program: programs[builds] });
    await fetcher.start({ program: programs[fetches] });
    await builder.bootstrap();
    const read = async (member: typeof builder): Promise<unknown> =>
      await withKeys(member, async (keys) => await keys.range('a', 'z', 9, context.signal));
    await withKeys(builder, async (keys) => {
      for (const key of ['a', 'b', 'c']) await keys.put(key, key.repeat(700_000), context.signal);
    });
    const before = await read(builder);
    expect(before).toHaveLength(3);

    await finishJob(builder, READ_LOG);
    await writeDrafts(builder, [fetcher]);
    await startDrafts([builder, fetcher]);
    expect(await read(fetcher)).toEqual(before);
  },
);
