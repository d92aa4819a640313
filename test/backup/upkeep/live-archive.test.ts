import { expect, test } from 'vitest';
import { withoutFulls } from '../../../src/backup/catalogue/catalogue.ts';
import { changeCatalogue } from '../../../src/backup/catalogue/stored-catalogue.ts';
import { decodeDocument, encodeDocument, fullDocumentSchema } from '../../../src/backup/format/documents.ts';
import { scanFulls } from '../../../src/backup/log/full.ts';
import { surveyArchive } from '../../../src/backup/upkeep/survey.ts';
import { type VerifyOptions, verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import { createMemoryWorkDirectory } from '../memory-work-directory.ts';
import { ModelArchive, puts, snapshotOf } from '../recovery/model-archive.ts';
import { never, sampleRevisions, sampleWriter } from '../sample-log.ts';

const problemsOf = async ({ archive }: ModelArchive, options: Partial<VerifyOptions> = {}) =>
  (await verifyArchive(archive, { work: createMemoryWorkDirectory(), signal: never, ...options })).problems;

async function archived() {
  const model = await ModelArchive.create();
  const full = await model.full(await snapshotOf(puts(2, 10)));
  return { model, full, segment: await model.log(puts(11, 20)) };
}

test('a verification passes, and a survey shows no gap, while the log grows between any two requests', async () => {
  const { model } = await archived();
  const log = await sampleWriter(model, 9, { segmentBytesMax: 1e9 });
  const { store } = model;
  let revision = 20n;
  const head: typeof store.head = async (key, signal) => {
    revision += 1n;
    await log.write({ atMs: 50, leases: [], revisions: sampleRevisions(revision, revision) });
    return await store.head(key, signal);
  };
  const archive = { ...model.archive, store: { ...store, head } };
  expect((await verifyArchive(archive, { signal: never })).problems).toEqual([]);
  const [epoch] = (await surveyArchive(archive, never)).epochs;
  expect(Number(epoch?.restorable.at(-1)?.to)).toBeGreaterThanOrEqual(Number(epoch?.log?.lastRevision));
});

test('a verification ends although segments are written faster than it reads them', async () => {
  const { model } = await archived();
  const { store } = model;
  let revision = 20;
  const head: typeof store.head = async (key, signal) => {
    revision += 1;
    if (revision > 200) throw new Error('the reader still follows the writer');
    await model.log(puts(revision, revision));
    return await store.head(key, signal);
  };
  const archive = { ...model.archive, store: { ...store, head } };
  const work = createMemoryWorkDirectory();
  const { problems, epochs } = await verifyArchive(archive, { work, signal: never });
  expect(problems).toEqual([]);
  expect(Number(epochs[0]?.restorable[0]?.toRevision)).toBeGreaterThanOrEqual(20);
});

test('an incomplete frame is a problem only if its writer does not finish it', async () => {
  const { model, segment } = await archived();
  const whole = model.store.objects.get(segment) as Buffer;
  model.store.objects.set(segment, whole.subarray(0, -5));
  expect(await problemsOf(model)).toMatchObject([{ object: segment }]);
  const awaitWriter = async (): Promise<void> => void model.store.objects.set(segment, whole);
  expect(await problemsOf(model, { awaitWriter })).toEqual([]);
});

test.for(['reading the log', 'reading full backup', 'test restore'])(
  'a verification passes if the archive is pruned during the step "%s"',
  async (when) => {
    const { model, segment } = await archived();
    for (const from of [21, 31, 41]) await model.log(puts(from, from + 9));
    const old = [...model.store.objects.keys()].filter((key) => /\/(log|fulls)\//.test(key));
    await model.full(await snapshotOf(puts(2, 50)));
    await model.log(puts(51, 60));
    // A pruning strikes out first.
    await changeCatalogue(model.archive, (catalogue) => withoutFulls(catalogue, new Set(old)), never);
    const onProgress = ({ step }: { readonly step: string }): void => {
      if (step.startsWith(when)) for (const key of old) model.store.objects.delete(key);
    };
    expect(await problemsOf(model, { onProgress })).toEqual([]);
    expect(model.store.objects.has(segment)).toBe(false);
  },
);

test('the list of backups names an old epoch whose log is unreadable, and shows the others', async () => {
  const { model } = await archived();
  for (let revision = 21; revision <= 40; revision += 1) await model.log(puts(revision, revision));
  const segments = [...model.store.objects.keys()].filter((key) => key.includes('/log/')).slice(-20);
  await (await model.child(40)).full(await snapshotOf(puts(2, 40)));
  for (const key of segments) model.store.objects.set(key, Buffer.from('damaged'));
  const { epochs, damaged } = await surveyArchive(model.archive, never);
  expect(damaged).toMatchObject([{ object: expect.stringMatching(/1\/log/) }]);
  expect(epochs.map(({ fulls, restorable }) => [fulls.length, restorable.at(-1)?.to])).toEqual([
    [1, undefined],
    [1, '40'],
  ]);
});

test('a full backup whose format the previous release did not know gets its revision', async () => {
  const { model, full } = await archived();
  const key = full.replace(/data$/, 'full.json');
  const document = decodeDocument(fullDocumentSchema, key, model.store.objects.get(key) as Buffer);
  model.store.objects.set(key, encodeDocument({ ...document, revision: null, authRevision: null }));
  expect((await scanFulls(model.archive, model.epoch, never)).sound).toMatchObject([{ document }]);
});
