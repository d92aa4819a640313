import { describe, expect, test } from 'vitest';
import { findArchiveEnd } from '../../../src/archiving/archive-end.ts';
import { whyUnreadable } from '../../../src/backup/recovery/readable-point.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../../src/backup/restore/restore-target.ts';
import { NO_ARCHIVING } from '../../../src/framework/archiving/archiving.ts';
import { surveyFor } from '../../../src/framework/recovery/archive-queries.ts';
import { clock } from '../../wait.ts';
import { ModelArchive, puts, snapshotOf } from '../recovery/model-archive.ts';
import { never, sampleWriter } from '../sample-log.ts';

/* In a model archive, each revision is archived at the time that equals its number. */

const time = (atMs: number): RestoreTarget => ({ kind: 'time', atMs });
const planned = async ({ archive }: ModelArchive, target: RestoreTarget, epoch = 1): Promise<bigint> =>
  (await planRestore(archive, target, { epoch, nowMs: 1e12, signal: never })).revision;
const refusal = (before: number, after: string) => ({
  code: 'unreachable',
  hint: expect.stringMatching(new RegExp(`before the gap is revision ${before} \\(.*after it is ${after}`)),
});

/** A full backup at revision 10, and a log up to revision 20. */
async function archived(): Promise<ModelArchive> {
  const model = await ModelArchive.create();
  await model.full(await snapshotOf(puts(2, 10)));
  await model.log(puts(11, 20));
  return model;
}

describe('a target inside a gap is refused with the nearest points', () => {
  test('if the log continues after the gap', async () => {
    const model = await archived();
    await model.full(await snapshotOf(puts(2, 30)));
    await model.log(puts(31, 40));
    for (const target of [time(21), time(29), { kind: 'revision', revision: 25n } as const])
      await expect(planned(model, target)).rejects.toMatchObject(refusal(20, 'revision 30 '));
    const around = await Promise.all(
      [19, 20, 30, 31, 1000].map(async (atMs) => await planned(model, time(atMs))),
    );
    expect(around).toEqual([19n, 20n, 30n, 31n, 40n]);
  });

  test('if the log ends with the gap', async () => {
    const model = await archived();
    const log = await sampleWriter(model, 9);
    await log.writeGap({ reason: 'compacted', from: '21', to: '30' });
    await log.close();
    await expect(planned(model, time(25))).rejects.toMatchObject({
      code: 'unreachable',
      hint: expect.stringMatching(
        /is revision 20 \(.*Nothing after the gap can be restored yet\. Specify that revision\.$/,
      ),
    });
  });

  test('if the next epoch was recovered from a disk that had later revisions', async () => {
    const model = await archived();
    await (await model.child(30)).full(await snapshotOf(puts(2, 30)));
    await expect(planned(model, time(25))).rejects.toMatchObject(refusal(20, 'revision 30 .* of --epoch 2'));
  });
});

test('the revisions that a recovery skipped are no gap', async () => {
  const child = await (await archived()).child(20);
  const log = await sampleWriter(child, 9);
  await log.writeGap({ reason: 'begin', from: '21', to: '1000' });
  await log.close();
  await child.full(await snapshotOf(puts(1000, 1000)));
  expect(await planned(child, time(500), 2)).toBe(20n);
});

describe('before a restore stops the members', () => {
  const why = async ({ archive }: ModelArchive, target = 'head', etcdVersions = ['3.7.5']) =>
    await whyUnreadable(
      archive,
      { epoch: 1, target },
      { etcdVersions, knownRevision: 25n, nowMs: 1e12, signal: never },
    );
  const withVersion = async (version: string): Promise<ModelArchive> => {
    const model = await ModelArchive.create();
    await model.full(await snapshotOf(puts(2, 10), { meta: { storageVersion: Buffer.from(version) } }));
    return model;
  };

  test('a time whose writes the members may have, but the archive lacks, is found', async () => {
    const model = await archived();
    const at = async (atMs: number) => await why(model, new Date(atMs).toISOString());
    expect([await at(19), await at(20)]).toEqual([null, null]);
    expect(await at(100)).toContain('the archive ends at revision 20, but the cluster reached revision 25');
    await model.log(puts(21, 25));
    expect(await at(100)).toBeNull();
  });

  test('a damaged log is found', async () => {
    const model = await archived();
    const segment = await model.log(puts(21, 30));
    await model.log(puts(31, 40));
    model.damage(segment);
    expect(await why(model, '20')).toBeNull();
    expect(await why(model)).toContain('the log cannot be read beyond');
  });

  test('a damaged full backup is found, unless an older one will do', async () => {
    const model = await archived();
    model.damage(await model.full(await snapshotOf(puts(2, 15))));
    expect(await why(model)).toBeNull();
    model.damage(await model.full(await snapshotOf(puts(2, 30))));
    expect(await why(model)).toContain('was skipped');
  });

  test('data of a newer etcd than the members’ is found', async () => {
    const model = await withVersion('3.7.0');
    expect(await why(model)).toBeNull();
    expect(await why(model, 'head', ['3.7.5', '3.6.18'])).toContain('the members run etcd 3.6.18');
  });

  test('members with an untested etcd are found, but only while they have not been stopped', async () => {
    const { archive } = await archived();
    const problemAt = async (step: string, program: string) => {
      const record = { epoch: { number: 1 }, recovery: { step, point: { epoch: 1, target: '15' } } };
      const pass = { record, seen: { members: new Map([['seat-1', { status: { program } }]]) } };
      const archiving = { ...NO_ARCHIVING, open: () => Promise.resolve(archive) };
      return (
        await surveyFor(pass as unknown as Parameters<typeof surveyFor>[0], { archiving, clock })(never)
      ).pointProblem;
    };
    expect(await problemAt('read-logs', '3.7.5')).toBeUndefined();
    expect(await problemAt('read-logs', '3.8.0')).toContain('unknown format');
    expect(await problemAt('build', '3.8.0')).toBeUndefined();
  });

  test('an unknown format is called unknown, and is not offered to a recovery either', async () => {
    const model = await withVersion('3.99.0');
    expect(await why(model, '1')).toContain('unknown to this release');
    expect((await findArchiveEnd(model.archive, never)).restorable).toBeNull();
  });
});
