import { expect, type TestContext, test } from 'vitest';
import { FUZZ_SCALE, SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { freePorts, until } from '../wait.ts';
import { CrashSite, createValue, LOCATIONS, type LocationName, type PlaceName } from './crash-site.ts';
import { FollowerProcess } from './follower-process.ts';
import type { Member } from './member.ts';
import { WAIT_MS_MAX } from './server.ts';
import { startTrial } from './trial.ts';

/* Rule F8: after random failures and a crash, a restore has all that was saved, or says where the rest is. */

const SEEDS = Array.from({ length: 6 * FUZZ_SCALE }, (_, index) => SEED + index);

test.for(SEEDS)('a restore has the most that was saved, with SEED=%i', async (seed, context) => {
  const random = createChance(seed).stream('crashes');
  const run = await startRun(context, random);
  const { site, member, follower, removed } = run;

  for (let left = random.integer(1, 3); left > 0; left -= 1) {
    run.failLocation();
    await run.write();
    await run.awaitSomeProgress();
  }
  await follower.kill();
  await member.stop();

  if (random.chance(0.25)) run.remove(random.pick(LOCATIONS));
  if (random.chance(0.5)) await run.startFollowerWithoutEtcd();

  const held = await until('a look at the places', WAIT_MS_MAX, async () => ({
    first: site.lastWriteIn('first'),
    second: site.lastWriteIn('second'),
    spool: site.lastWriteIn('spool'),
  }));
  const to = random.chance(0.5) ? 'head' : (site.findListedRevision() ?? 'head');
  const { code, output } = site.runPageRestore(member, to);
  const story = `${run.steps.join(', ')}; held ${JSON.stringify(held)}; --to ${to} exits with ${code}`;
  console.log(`SEED=${seed}: ${story}`);

  if (removed.size < LOCATIONS.length) expect(code, output).toBe(0);
  const restored = code === 0 ? await countRestoredWrites(member, site.values) : 0;

  const remarks = output.split('\n').filter((line) => /^(note|etcd-mesos:)/i.test(line));
  for (const [place, last] of Object.entries(held) as [PlaceName, number][]) {
    if (last <= restored) continue;

    // What a location has got since it was emptied may lack a full backup to begin with.
    const mayBeLeftOut = place === 'spool' || removed.has(place);
    expect(mayBeLeftOut, `${place} has more than the ${restored} restored writes:\n${output}`).toBe(true);
    expect(remarks.join('\n'), output).toContain(site.paths[place]);
  }
});

/** Starts the restored member, and expects it to have the first writes, without a hole. */
async function countRestoredWrites(member: Member, written: readonly Buffer[]): Promise<number> {
  await member.start();
  const served = await member.client.getAll().prefix('/crash/').strings('hex');

  const count = Object.keys(served).length;
  const expected = written
    .slice(0, count)
    .map((value, index) => [`/crash/${index + 1}`, value.toString('hex')]);
  expect(served).toEqual(Object.fromEntries(expected));
  return count;
}

/** Resolves once both locations have a full backup and some writes. */
async function startRun(context: TestContext, random: RandomStream): Promise<Run> {
  const trial = await startTrial(context);
  const site = await CrashSite.create(context, trial, random.chance(0.5));
  const [port] = await freePorts(1);
  const follower = new FollowerProcess(context, { config: site.config, port: String(port) }, trial.env);
  await follower.awaitArchived(await trial.revision());

  const run = new Run(site, trial.member, follower, random);
  await run.write();
  const revision = String(await trial.revision());
  await follower.awaitView('the copy', ({ archive }) => archive.copy?.copiedRevision === revision);
  return run;
}

class Run {
  readonly site: CrashSite;
  readonly member: Member;
  readonly follower: FollowerProcess;
  readonly steps: string[] = [];
  readonly removed = new Set<LocationName>();
  readonly #full = new Set<LocationName>();
  readonly #random: RandomStream;

  constructor(site: CrashSite, member: Member, follower: FollowerProcess, random: RandomStream) {
    this.site = site;
    this.member = member;
    this.follower = follower;
    this.#random = random;
  }

  async write(): Promise<void> {
    const { values } = this.site;
    for (let left = this.#random.integer(1, 8); left > 0; left -= 1) {
      const value = createValue();
      values.push(value);
      await this.member.client.put(`/crash/${values.length}`).value(value);
    }
    this.steps.push(`write up to ${values.length}`);
  }

  /** The follower is stopped meanwhile, so that it meets the whole failure at once. */
  failLocation(): void {
    const location = this.#random.pick(['first', 'first', 'second'] as const);
    this.follower.signal('SIGSTOP');

    if (this.#random.chance(0.25)) {
      this.remove(location);
    } else {
      this.site.fill(location);
      this.#full.add(location);
      this.steps.push(`fill ${location}`);
    }
    this.follower.signal('SIGCONT');
  }

  remove(location: LocationName): void {
    this.site.remove(location);
    this.#full.delete(location);
    this.removed.add(location);
    this.steps.push(`remove ${location}`);
  }

  /** Waits for nothing, or until the last write is in one of the places that must get it. */
  async awaitSomeProgress(): Promise<void> {
    const places: PlaceName[] = LOCATIONS.filter((location) => this.#isSound(location));
    // A follower spools nothing for a location that has lost its archive.
    if (this.#full.has('first') && !this.removed.has('first')) places.push('spool');
    if (places.length === 0 || this.#random.chance(0.2)) return;

    const place = this.#random.pick(places);
    await this.#awaitWrite(place, this.site.values.length);
    this.steps.push(`await ${place}`);
  }

  /** With room in the first location, the spool must get there. */
  async startFollowerWithoutEtcd(): Promise<void> {
    const spooled = this.site.lastWriteIn('spool');
    if (this.#random.chance(0.75)) {
      this.site.makeRoom('first');
      this.#full.delete('first');
      this.steps.push('make room');
    }

    this.follower.start();
    await this.follower.awaitView('the start', () => true);
    if (this.#isSound('first')) await this.#awaitWrite('first', spooled);
    this.steps.push('start the follower');
  }

  #isSound(location: LocationName): boolean {
    return !this.#full.has(location) && !this.removed.has(location);
  }

  async #awaitWrite(place: PlaceName, number: number): Promise<void> {
    const what = `write ${number} in ${place}, after ${this.steps.join(', ')}`;
    await until(what, WAIT_MS_MAX, async () => this.site.lastWriteIn(place) >= number);
  }
}
