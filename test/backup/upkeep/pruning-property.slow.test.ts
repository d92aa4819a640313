import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { AskedRetention } from '../../../src/backup/upkeep/stored-rule.ts';
import { DAY_MS } from '../../../src/base/duration.ts';
import { FUZZ_SCALE } from '../../seed.ts';
import { anyFault, chooseObjects, type Fault, type Hurt } from './hurt-objects.ts';
import { type PerPlace, PLACES, type Point, TwoPlaces } from './two-places.ts';

/* The judge is a restore of each point that a ledger has. What the retention promises is worked out here, from dates. */

const MONDAY_MS = Date.parse('2026-01-05T00:00:00Z');
const TIMEOUT_MS = 600_000 * FUZZ_SCALE;
/** With these, a log gets its first pack after about a week. */
const [SEGMENTS_BEFORE, SEGMENTS_PER_WRITE] = [450, 6];
const UNHURT: PerPlace<Hurt> = { first: new Map(), second: new Map() };

const rarely = <T>(arbitrary: fc.Arbitrary<T>, inDays: number): fc.Arbitrary<T | null> =>
  fc.oneof({ arbitrary: fc.constant(null), weight: inDays - 1 }, { arbitrary, weight: 1 });

const anyDay = fc.record({
  /** Begins an epoch from the point that lies so many back in the ledger, or from nothing. */
  epochFrom: rarely(fc.oneof(fc.nat(15), fc.constant('nothing' as const)), 7),
  skipsFull: rarely(fc.constant(true), 8),
  pins: rarely(fc.constant(true), 8),
});
type Day = typeof anyDay extends fc.Arbitrary<infer T> ? T : never;
const QUIET_DAY: Day = { epochFrom: null, skipsFull: null, pins: null };

const anyFaults = fc.array(anyFault, { minLength: 1, maxLength: 4 });
const anyStory = fc.record({
  isBucket: fc.boolean(),
  keepDays: fc.record({ first: fc.integer({ min: 1, max: 7 }), second: fc.integer({ min: 1, max: 7 }) }),
  keepFulls: fc.integer({ min: 1, max: 4 }),
  thinning: fc.oneof(
    fc.constant({ daily: 0, weekly: 0, monthly: 0 }),
    fc.record({ daily: fc.nat(9), weekly: fc.nat(2), monthly: fc.constant(0) }),
  ),
  /** Otherwise only the first start has the options. */
  repeatsOptions: fc.boolean(),
  before: fc.array(anyDay, { minLength: 2, maxLength: 14, size: 'max' }),
  faults: fc.record({ first: anyFaults, second: anyFaults }),
  during: fc.array(anyDay, { minLength: 1, maxLength: 4 }),
});
type Story = typeof anyStory extends fc.Arbitrary<infer T> ? T : never;

const quietDays = (length: number): Day[] => Array.from({ length }, () => QUIET_DAY);

/** Has packs, thinned backups and three epochs, whatever the seed. */
const EVERYTHING: Story = {
  isBucket: true,
  keepDays: { first: 7, second: 3 },
  keepFulls: 2,
  thinning: { daily: 9, weekly: 2, monthly: 0 },
  repeatsOptions: false,
  before: [...quietDays(8), { ...QUIET_DAY, epochFrom: 4, pins: true }, { ...QUIET_DAY, epochFrom: 12 }],
  faults: {
    first: [{ part: 'data', which: 'all', how: 'missing' }],
    second: [{ part: 'document', which: 'all', how: 'missing' }],
  },
  during: quietDays(2),
};

/** Lives through a story, and notes what each place has restored on the day on which it was archived. */
class Ledger {
  readonly world: TwoPlaces;
  readonly entries: (Point & { readonly restored: PerPlace<string> })[] = [];
  readonly #story: Story;
  readonly #pinned = new Set<string>();
  #days = 0;

  constructor(world: TwoPlaces, story: Story) {
    this.world = world;
    this.#story = story;
  }

  async live(days: readonly Day[], hurt: PerPlace<Hurt>): Promise<void> {
    for (const day of days) await this.#liveOne(day, hurt);
  }

  promised(place: keyof PerPlace<unknown>): typeof this.entries {
    const { keepDays, keepFulls, thinning } = this.#story;
    const fulls = this.entries.filter(({ isFull }) => isFull);
    const newest = fulls.filter(({ epoch }) => epoch === this.world.epoch).slice(-keepFulls);
    const sinceMs = Math.min(this.world.nowMs - keepDays[place] * DAY_MS, newest[0]?.atMs ?? Infinity);

    const firstsOf = (lengthMs: number, count: number): readonly (Point | undefined)[] => {
      const periods = Map.groupBy(fulls, ({ atMs }) => Math.floor((atMs - MONDAY_MS) / lengthMs));
      return [...periods.values()]
        .reverse()
        .slice(0, count)
        .map(([first]) => first);
    };
    const thinned = [...firstsOf(DAY_MS, thinning.daily), ...firstsOf(7 * DAY_MS, thinning.weekly)];
    return this.entries.filter(
      (entry) => entry.atMs >= sinceMs || thinned.includes(entry) || this.#pinned.has(entry.to),
    );
  }

  async #liveOne({ epochFrom, skipsFull, pins }: Day, hurt: PerPlace<Hurt>): Promise<void> {
    const { world } = this;
    const isFirst = this.#days === 0;
    world.nowMs = MONDAY_MS + this.#days * DAY_MS;
    this.#days += 1;
    if (isFirst && this.#story.isBucket) await world.write(SEGMENTS_BEFORE);
    if (!isFirst && epochFrom !== null) await this.#beginEpoch(epochFrom);

    const morning = await world.write(SEGMENTS_PER_WRITE);
    const full = isFirst || skipsFull === null ? await world.takeFull() : null;
    const evening = await world.write(SEGMENTS_PER_WRITE);
    if (full !== null && pins !== null && hurt === UNHURT) {
      await world.pin(full);
      this.#pinned.add(full.to);
    }

    const asked = this.#options(isFirst);
    await world.copy(asked.second);
    for (const point of [morning, ...(full === null ? [] : [full]), evening]) {
      const restored = {
        first: await world.restore('first', point),
        second: await world.restore('second', point),
      };
      this.entries.push({ ...point, restored });
    }
    if (full !== null) await world.keepUp(asked, hurt);
  }

  async #beginEpoch(from: number | 'nothing'): Promise<void> {
    const point = from === 'nothing' ? undefined : this.entries.at(-1 - from);
    const isRestored =
      point !== undefined && (await this.world.restore('first', point)).startsWith('restored');
    await this.world.beginEpoch(isRestored ? point : null);
  }

  #options(isFirst: boolean): PerPlace<AskedRetention> {
    const { keepDays, keepFulls, thinning, repeatsOptions } = this.#story;
    if (!isFirst && !repeatsOptions) return { first: {}, second: {} };
    return {
      first: { keepMs: keepDays.first * DAY_MS, keepFulls, thinning },
      second: { keepMs: keepDays.second * DAY_MS, keepFulls, thinning },
    };
  }
}

/** Lives through the days before the faults, and chooses the objects that these hurt. */
async function begin(story: Story): Promise<{ readonly ledger: Ledger; readonly hurt: PerPlace<Hurt> }> {
  const world = await TwoPlaces.create(story.isBucket, MONDAY_MS);
  const ledger = new Ledger(world, story);
  await ledger.live(story.before, UNHURT);

  // A place without any trace of a rule or a pin, and with a period in the options, is like one that never had either.
  const isFair = ({ part }: Fault): boolean => !story.repeatsOptions || part !== 'list';
  const choose = (place: keyof PerPlace<unknown>): Hurt =>
    chooseObjects(world.places[place].store, story.faults[place].filter(isFair));
  return { ledger, hurt: { first: choose('first'), second: choose('second') } };
}

test('whatever is missing, damaged or unreadable for a while, all within the retention is restored once it is back', {
  timeout: TIMEOUT_MS,
}, async () => {
  const reached = new Set<string>();
  const property = fc.asyncProperty(anyStory, async (story) => {
    const { ledger, hurt } = await begin(story);
    await ledger.live(story.during, hurt);

    for (const place of PLACES) {
      for (const entry of ledger.promised(place)) {
        if (entry.restored[place].startsWith('refused')) continue;
        const what = `${entry.to} of epoch ${entry.epoch} from the ${place} place`;
        expect(await ledger.world.restore(place, entry), what).toBe(entry.restored[place]);
        reached.add(place);
      }
      const keys = [...ledger.world.places[place].store.objects.keys()];
      for (const part of ['/packs/', '/thinned', 'epochs/00000003/'])
        if (keys.some((key) => key.includes(part))) reached.add(part);
    }
  });

  await fc.assert(property, { numRuns: 12 * FUZZ_SCALE, examples: [[EVERYTHING]], endOnFailure: true });
  expect([...reached].sort()).toEqual(['/packs/', '/thinned', 'epochs/00000003/', 'first', 'second']);
});

test('what is lost for good does not keep old backups and their log from being pruned', {
  timeout: TIMEOUT_MS,
}, async () => {
  // What cannot be read may not be lost, and a lost rule waits for an operator.
  const isLoss = ({ part, how }: Fault): boolean => part !== 'retention' && how !== 'unreadable';
  const property = fc.asyncProperty(anyStory, async ({ faults, before, ...rest }) => {
    const { ledger, hurt } = await begin({
      ...rest,
      before: before.map((day) => ({ ...day, pins: null })),
      thinning: { daily: 0, weekly: 0, monthly: 0 },
      faults: { first: faults.first.filter(isLoss), second: faults.second.filter(isLoss) },
    });
    const old = [...ledger.entries];
    // A pack goes only as a whole, but an epoch takes its packs along.
    await ledger.live([{ ...QUIET_DAY, epochFrom: 0 }, ...quietDays(9)], hurt);

    for (const place of PLACES) {
      const isOld = (key: string): boolean =>
        old.some(({ epoch }) => key.startsWith(`epochs/${String(epoch).padStart(8, '0')}/`));
      const left = [...ledger.world.places[place].store.objects.keys()].filter(isOld);
      const kept = left.filter((key) => !hurt[place].has(key) && !key.endsWith('epoch.json'));
      expect(kept, place).toEqual([]);
    }
  });

  await fc.assert(property, { numRuns: 6 * FUZZ_SCALE, endOnFailure: true });
});
