import { expect, type TestContext, test } from 'vitest';
import { FUZZ_SCALE, SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { freePorts, until } from '../wait.ts';
import { CrashRun } from './crash-run.ts';
import { CrashSite, LOCATIONS, type PlaceName } from './crash-site.ts';
import { FollowerProcess } from './follower-process.ts';
import type { Member } from './member.ts';
import { WAIT_MS_MAX } from './server.ts';
import { startTrial, type Trial } from './trial.ts';

/*
 * Rules F8, F9 and F11: after random failures, with a restart in each, and a crash, a restore has all that was saved, or
 * says where the rest is. It has all that was reported as archived, or the status names the loss.
 *
 * Nothing is packed here: only a bucket packs, and a second location needs nine minutes of writes for one pack.
 * `sim/follower/crashes.test.ts` does that in virtual time.
 */

const SEEDS = Array.from({ length: 6 * FUZZ_SCALE }, (_, index) => SEED + index);

test.for(SEEDS)('a restore has the most that was saved, with SEED=%i', async (seed, context) => {
  const random = createChance(seed).stream('crashes');
  const run = await startRun(context, await startTrial(context), random);
  const { site, member, follower, harmed } = run;

  for (let left = random.integer(1, 3); left > 0; left -= 1) {
    run.failLocation();
    if (random.chance(0.5)) await run.write();
    await run.restartFollower();
    await run.write();
    await run.awaitSomeProgress();
  }
  await run.noteReported();
  await follower.kill();
  await member.stop();

  if (random.chance(0.25)) run.harm(random.pick(LOCATIONS), 'empty');
  const isFollowerBack = random.chance(0.5);
  if (isFollowerBack) await run.startFollowerWithoutEtcd();

  const held = await until('a look at the places', WAIT_MS_MAX, async () => ({
    first: site.lastWriteIn('first'),
    second: site.lastWriteIn('second'),
    spool: site.lastWriteIn('spool'),
  }));
  const to = random.chance(0.5) ? 'head' : (site.findListedRevision() ?? 'head');
  const { code, output } = site.runPageRestore(member, to);
  const story = `${run.steps.join(', ')}; held ${JSON.stringify(held)}; --to ${to} exits with ${code}`;
  console.log(`SEED=${seed}: ${story}`);

  // The restored etcd would give the follower another cause for a warning.
  if (Math.max(held.first, held.second) < run.reported) {
    expect([...harmed], `reported writes are lost: ${story}`).not.toEqual([]);
    if (!isFollowerBack) follower.start();
    await run.awaitNamedLoss();
  }

  if (harmed.size < LOCATIONS.length) expect(code, output).toBe(0);
  const restored = code === 0 ? await countRestoredWrites(member, site.values) : 0;
  if (harmed.size === 0) expect(restored, story).toBeGreaterThanOrEqual(run.reported);

  const remarks = output.split('\n').filter((line) => /^(note|etcd-mesos:)/i.test(line));
  for (const [place, last] of Object.entries(held) as [PlaceName, number][]) {
    if (last <= restored) continue;

    // What a location has got since it was emptied may lack a full backup to begin with.
    const mayBeLeftOut = place === 'spool' || harmed.has(place);
    expect(mayBeLeftOut, `${place} has more than the ${restored} restored writes:\n${output}`).toBe(true);
    expect(remarks.join('\n'), output).toContain(site.paths[place]);
  }
});

test.concurrent.for(SEEDS)(
  'the second location alone restores what the first does, with SEED=%i',
  async (seed, context) => {
    const random = createChance(seed).stream('outages');
    const trial = await startTrial(context);
    const run = await startRun(context, trial, random);
    const { follower } = run;

    // Pruning may take what lies before this backup. A later limit would leave nothing to compare.
    await trial.run('backup now', { scheduler: follower.url });
    const keptSinceMs = Date.now();

    // The second location misses writes that etcd compacts, and may be back before the first is.
    run.harm('second', 'fill');
    await run.write();
    await follower.awaitArchived(await trial.revision());
    await trial.compact();

    for (let left = random.integer(1, 3); left > 0; left -= 1) {
      run.failLocation();
      if (random.chance(0.7)) run.mend('second');
      if (random.chance(0.3)) await run.restartFollower();
      await run.write();
      await run.awaitSomeProgress();
      if (random.chance(0.4)) await run.pruneLocation(keptSinceMs);
    }

    for (const location of LOCATIONS) run.mend(location);
    await run.write();
    const revision = await trial.revision();
    await follower.awaitArchived(revision);
    if (random.chance(0.5)) await run.pruneLocation(keptSinceMs);

    const story = run.steps.join(', ');
    await until(`the locations to agree, after ${story}`, WAIT_MS_MAX, async () => {
      await expectCopiedOrNamed(run, trial, revision);
      return true;
    });
    console.log(`SEED=${seed}: ${story}`);
  },
);

/** Rule F12 */
async function expectCopiedOrNamed(run: CrashRun, trial: Trial, head: number): Promise<void> {
  const { site, follower } = run;
  const restorableIn = async (archive: string): Promise<readonly number[]> =>
    (await trial.listRanges({ archive })).flatMap(({ from, to }) => revisionsFrom(from, to));

  // The status comes first, because each command below costs a process.
  const { copy } = (await follower.awaitView('the status', () => true)).archive;
  expect(copy, JSON.stringify(copy)).toMatchObject({ state: 'following', copiedRevision: String(head) });

  const damage = copy?.lastSurvey?.damage.join('\n') ?? '';
  const named = [...damage.matchAll(/revisions? (\d+)(?: to (\d+))? of epoch/g)].flatMap(
    ([, from, to = from]) => revisionsFrom(Number(from), Number(to)),
  );

  const inFirst = await restorableIn(site.paths.first);
  const inSecond = await restorableIn(site.paths.second);
  expect(inFirst).toContain(head);
  expect(inSecond).toContain(head);

  const lacking = inFirst.filter(
    (revision) => revision >= run.secondKeptFrom && !inSecond.includes(revision),
  );
  const unnamed = lacking.filter((revision) => !named.includes(revision));
  expect(unnamed, `the second location lacks ${unnamed.join()}, and the status says: ${damage}`).toEqual([]);

  // A listing reads no data.
  await trial.run('backup verify', { archive: site.paths.second });
}

function revisionsFrom(from: number, to: number): readonly number[] {
  return Array.from({ length: to - from + 1 }, (_, at) => from + at);
}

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
async function startRun(context: TestContext, trial: Trial, random: RandomStream): Promise<CrashRun> {
  const site = await CrashSite.create(context, trial, random.chance(0.5));
  const [port] = await freePorts(1);
  const follower = new FollowerProcess(context, { config: site.config, port: String(port) }, trial.env);
  await follower.awaitArchived(await trial.revision());

  const run = new CrashRun(site, trial.member, follower, random);
  await run.write();
  const revision = String(await trial.revision());
  await follower.awaitView('the copy', ({ archive }) => archive.copy?.copiedRevision === revision);
  run.rememberLocations();
  await run.write();
  await follower.awaitArchived(await trial.revision());
  return run;
}
