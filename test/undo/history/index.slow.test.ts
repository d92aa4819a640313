import { expect, test } from 'vitest';
import { isIndexKey } from '../../../src/backup/key-index/index-objects.ts';
import { findAncestry } from '../../../src/backup/restore/ancestry.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { describeError } from '../../../src/base/errors.ts';
import { historyOf, type Period } from '../../../src/undo/history/changes.ts';
import { type History, keysToCompare } from '../../../src/undo/history/history.ts';
import { type Scope, selectionOf } from '../../../src/undo/history/selection.ts';
import { LatestFinder } from '../../../src/undo/summary/latest.ts';
import { readEdits } from '../../../src/undo/summary/read-edits.ts';
import { Summary } from '../../../src/undo/summary/summary.ts';
import { ModelArchive, snapshotOf } from '../../backup/recovery/model-archive.ts';
import { never } from '../../backup/sample-log.ts';
import { FUZZ_SCALE, SEED } from '../../seed.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createChance, type RandomStream } from '../../sim/prng.ts';
import { indexKeysOf, logRecords, randomCluster, smallIndexer } from './indexed-archive.ts';
import { historyIn } from './model-history.ts';

/* Rule F13: whatever has become of the index, a reader finds what it finds in the log. */

const REVISIONS = 700;
const FULL_AT = 30n;

interface Question {
  readonly scope: Scope;
  readonly etcdPrefix: string;
  readonly after: bigint;
  readonly last: bigint;
}

/** The log may have a gap, and may go on in a second epoch. */
async function randomArchive(random: RandomStream, etcdPrefix: string): Promise<ModelArchive> {
  const records = randomCluster(random, REVISIONS, etcdPrefix);
  const upTo = (last: bigint): typeof records => records.filter(({ revision }) => revision <= last);
  const model = await ModelArchive.create(createMemoryArchiveStore({ grows: true }));
  await model.full(await snapshotOf(upTo(FULL_AT)));

  const lost = random.chance(0.3) ? BigInt(random.integer(100, 300)) : 0n;
  if (lost > 0n) await model.full(await snapshotOf(upTo(lost)));
  const logged = records.filter(({ revision }) => revision > FULL_AT && revision !== lost);

  const fork = random.chance(0.3) ? random.integer(350, 500) : REVISIONS + 1;
  await logRecords(
    model,
    logged.filter(({ revision }) => revision <= fork + 60),
    random,
  );
  if (fork > REVISIONS) return model;

  const child = await model.child(fork);
  await logRecords(
    child,
    logged.filter(({ revision }) => revision > fork),
    random,
  );
  return child;
}

function randomQuestions(random: RandomStream, etcdPrefix: string): Question[] {
  const named = (kind: string, name: string) => ({ kind, namespace: 'shop', name });
  const narrow: Scope[] = [
    { kind: 'prefix', text: `${etcdPrefix}/${random.pick(['ev', 'events/shop/w', 'pods/', 'leases/'])}` },
    {
      kind: 'key',
      text: random.pick(['flat', `${etcdPrefix}/events/shop/web.1`, `${etcdPrefix}/jobs/shop/report`]),
    },
    { kind: 'namespace', text: 'shop', etcdPrefix },
    { kind: 'object', names: [named('deployment', 'web'), named('event', 'web.1')], etcdPrefix },
  ];

  const scopes: Scope[] = [{ kind: 'prefix', text: '' }, ...random.shuffle(narrow).slice(0, 2)];
  return scopes.map((scope) => {
    const after = BigInt(random.integer(Number(FULL_AT), 300));
    return {
      scope,
      etcdPrefix,
      after,
      last: BigInt(random.pick([REVISIONS + 1, random.integer(320, REVISIONS)])),
    };
  });
}

/** What `log`, `--summary`, `--edits`, `get`, `diff` and the undo's search are made from. */
async function answer({ scope, etcdPrefix, after, last }: Question, history: History): Promise<object> {
  const period: Period = { ancestry: await findAncestry(history.archive, null, never), after, last };
  const [selection, etcdPrefixes] = [selectionOf(scope), [etcdPrefix]];

  const [summary, latest] = [new Summary(60_000, etcdPrefixes), new LatestFinder(etcdPrefixes, false)];
  const [changes, intervals]: [unknown[], unknown[]] = [[], []];
  for await (const item of historyOf(period, selection, history)) {
    const kept = item.kind === 'changes' ? { ...item, events: [...item.events] } : item;
    if (kept.kind !== 'changes' || kept.events.length > 0) changes.push(kept);
    intervals.push(kept.kind === 'changes' ? summary.add(kept) : summary.endInterval());
    latest.add(kept);
  }

  const reading = { selection, etcdPrefixes, history, decryption: null, readsBackup: true };
  const [from, to] = await Promise.all([
    history.plan(String(after), undefined),
    history.plan(String(last), undefined),
  ]);
  const compared = await keysToCompare(history, from, to, selection);

  return {
    changes,
    summary: [intervals.filter((each) => each !== null), summary.endInterval(), summary.finish()],
    latest: [latest.first, latest.finish(false)],
    edits: await Array.fromAsync(readEdits(period, reading)),
    keys: await Array.fromAsync(await history.keysAt(to, selection)),
    compared: await Promise.all(compared.map((keys) => Array.fromAsync(keys))),
  };
}

async function answerAll(questions: readonly Question[], history: History): Promise<string[]> {
  const plain = (_: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);
  const answers: string[] = [];
  for (const question of questions)
    answers.push(JSON.stringify(await answer(question, history).catch(describeError), plain));
  return answers;
}

type Harm = (model: ModelArchive, keys: readonly string[], random: RandomStream) => unknown;

const HARMS: Readonly<Record<string, Harm>> = {
  'partly missing': ({ store }, keys, random) => store.objects.delete(random.pick(keys)),
  damaged: (model, keys, random) => model.damage(random.pick(keys)),
  'cut short': ({ store: { objects } }, keys, random) => {
    const key = random.pick(keys);
    objects.set(key, Buffer.from(objects.get(key) ?? []).subarray(0, random.integer(0, 60)));
  },
  'under the wrong names': ({ store: { objects } }, keys) => {
    const contents = keys.map((key) => Buffer.from(objects.get(key) ?? []));
    for (const [at, key] of keys.entries()) objects.set(key, contents.at(at - 1) ?? Buffer.of());
  },
  'of another log': async ({ store: { objects } }, keys, random) => {
    const other = await randomArchive(random, '/registry');
    await smallIndexer().update(other.archive, never);

    for (const key of keys) objects.delete(key);
    for (const [key, bytes] of other.store.objects) if (isIndexKey(key)) objects.set(key, bytes);
  },
  'half written': async ({ store, archive }, keys, random) => {
    for (const key of keys) store.objects.delete(key);

    let left = random.integer(3, 25);
    const remove: typeof store.remove = async (key, signal) => {
      left -= 1;
      if (left < 0) throw new ArchiveStoreError('unavailable', 'the indexer has crashed');
      await store.remove(key, signal);
    };
    const crashing = { ...archive, store: { ...store, remove, removeAll: undefined } };
    await smallIndexer()
      .update(crashing, never)
      .catch(() => undefined);
  },
};

test.for(
  Array.from({ length: 6 * FUZZ_SCALE }, (_, round) => [Object.keys(HARMS)[round % 6] ?? '', round] as const),
)('the answers are those of the log, with an index that is whole and then %s (%i)', async ([harm, round]) => {
  const random = createChance(SEED + round).stream('index');
  const etcdPrefix = random.pick(['/registry', '/one/two']);
  const model = await randomArchive(random, etcdPrefix);
  const questions = randomQuestions(random, etcdPrefix);

  const wanted = await answerAll(questions, historyIn(model));
  expect(wanted[0]).toContain('"kind":"edit"');

  await smallIndexer().update(model.archive, never);
  const keys = await indexKeysOf(model.archive);
  expect(keys.length).toBeGreaterThan(1);
  expect(await answerAll(questions, historyIn(model, { usesIndex: true }))).toEqual(wanted);

  await HARMS[harm]?.(model, keys, random);
  expect(await answerAll(questions, historyIn(model, { usesIndex: true }))).toEqual(wanted);
});
