import { describe, expect, test } from 'vitest';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { takeFull } from '../../../src/backup/log/full.ts';
import { revisionByTime } from '../../../src/backup/log/log-moments.ts';
import { RestoreError } from '../../../src/backup/restore/restore-error.ts';
import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import type { RestoreTarget } from '../../../src/backup/restore/restore-target.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createChance } from '../../sim/prng.ts';
import { clock } from '../../wait.ts';
import { createFakeMember } from '../fake-member.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../sample-log.ts';

const NOON_MS = Date.UTC(2026, 11, 18, 12);
/** Minutes after noon. */
const at = (minutes: number): number => NOON_MS + minutes * 60_000;

/** Builds a log that starts at revision 1, with timestamps given in minutes after noon. */
const logOf = (...minutes: readonly number[]) =>
  minutes.map((minute, index) => ({ revision: BigInt(index + 1), atMs: at(minute) }));

/** Returns the revision at a given time, or all candidates if the time is ambiguous. */
function found(log: ReturnType<typeof logOf>, minute: number, nowMinute = 600) {
  const { revision, candidates } = revisionByTime(log, at(minute), at(nowMinute));
  return candidates.length === 0 ? revision : candidates.map((each) => each.revision);
}

describe('the revision at a given time', () => {
  test('is the last one that was archived by then', () => {
    const log = logOf(0, 1, 1, 5, 90);
    expect([-1, 1, 60, 100].map((minute) => found(log, minute))).toEqual([null, 3n, 4n, 5n]);
    expect(found([], 5)).toBeNull();
  });

  test('is certain again as soon as the clock is right', () => {
    const ahead = logOf(0, 61, 61, 2, 3);
    expect([0, 2, 2.5, 4, 62].map((minute) => found(ahead, minute))).toEqual([1n, 4n, 4n, 5n, 5n]);
    const behind = logOf(30, 60, 1, 2, 63, 64);
    expect([-1, 1.5, 31, 60, 63.5, 70].map((minute) => found(behind, minute))).toEqual([
      ...[null, null, 1n, 2n, 5n, 6n],
    ]);
  });

  test('is ambiguous for the time in which the clock was wrong', () => {
    expect(found(logOf(0, 61, 61, 2, 3), 1)).toEqual([1n, 3n]);
    expect(found(logOf(30, 60, 1, 2, 63, 64), 61)).toEqual([2n, 4n]);
  });

  test('is ambiguous near the end of a log if the clock is still ahead', () => {
    expect(found(logOf(0, 61, 62), 1, 3)).toEqual([1n, 3n]);
  });

  test('is ambiguous if the clock showed that time twice, and either reading could be right', () => {
    expect(found(logOf(0, 10, 20, 30, 40, 5, 15, 25, 35, 45), 22)).toEqual([3n, 7n]);
    // The clock is years behind for the last two revisions.
    const behind = logOf(0, 10, 20, 30, -1e6, -1e6 + 1);
    expect([22, 50].map((minute) => found(behind, minute))).toEqual([
      [3n, 6n],
      [4n, 6n],
    ]);
  });

  test('is certain if the clocks of two schedulers differ by less than a second', () => {
    expect(found(logOf(0, 1, 0.99, 2), 0.995)).toBe(3n);
  });

  test('is either correct or reported as ambiguous, however long a clock was an hour ahead or behind', () => {
    const random = createChance(1).stream('clock');
    const between = (from: number, to: number): number => from + random.next() * (to - from);
    let certain = 0;
    for (let round = 0; round < 500; round += 1) {
      const pauseMax = [0.5, 2, 10][round % 3] ?? 0;
      const cameAt: number[] = [];
      for (let minute = 0; minute < 400; minute += between(0, pauseMax)) cameAt.push(minute);
      const from = between(70, 200);
      const to = from + ([0.2, 5, 30, 90][round % 4] ?? 0);
      const errorMinutes = random.next() < 0.5 ? 60 : -60;
      const shown = cameAt.map((minute) => (minute >= from && minute < to ? minute + errorMinutes : minute));
      const minute = between(0, 400);
      const right = BigInt(cameAt.findLastIndex((came) => came <= minute) + 1);
      const answer = found(logOf(...shown), minute);
      const about = `minute ${minute}, ${errorMinutes} from ${from} to ${to}`;
      if (Array.isArray(answer)) {
        expect(answer[0], about).toBeLessThanOrEqual(right);
        expect(answer.at(-1), about).toBeGreaterThanOrEqual(right);
      } else {
        expect(answer, about).toBe(right);
        certain += 1;
      }
    }
    expect(certain).toBeGreaterThan(400);
  });
});

/** Creates a full backup at revision 11 and a log with one segment for each of the given minutes. */
async function archiveOf(minutes: readonly number[]): Promise<Archive> {
  const place = await sampleArchive(createMemoryArchiveStore({ grows: false }));
  const member = createFakeMember();
  member.write(10);
  const then = { ...clock, wallMs: () => at(0) };
  const client = member.connect('http://m0');
  await takeFull({ ...place, generation: 1, client, clock: then, reason: 'test' }, never);
  const log = await sampleWriter(place, 1);
  await log.writeGap({ reason: 'begin', from: '1', to: '11' });
  for (const [index, minute] of minutes.entries()) {
    const revision = BigInt(index + 12);
    await log.write({ atMs: at(minute), leases: [], revisions: sampleRevisions(revision, revision) });
  }
  await log.close();
  return place.archive;
}

const planned = async (archive: Archive, target: RestoreTarget) =>
  await planRestore(archive, target, { nowMs: at(10_000), signal: never });
const time = (minute: number): RestoreTarget => ({ kind: 'time', atMs: at(minute) });

describe('restore --to', () => {
  test('finds the last write for a later time, even if the clock was an hour ahead before', async () => {
    const minutes = Array.from({ length: 200 }, (_, index) =>
      index >= 100 && index < 103 ? 160 : index + 1,
    );
    const archive = await archiveOf(minutes);
    for (const minute of [201, 5000]) {
      expect((await planned(archive, time(minute))).revision, `minute ${minute}`).toBe(211n);
    }
    for (const minute of [30, 100, 104, 150, 190]) {
      expect((await planned(archive, time(minute))).revision, `minute ${minute}`).toBe(BigInt(minute + 11));
    }
  });

  test('rejects an ambiguous time with the possible revisions, each of which can be restored', async () => {
    const archive = await archiveOf([1, 2, 62, 63, 5, 6]);
    await expect(planned(archive, time(3))).rejects.toMatchObject({
      code: 'bad-target',
      message: expect.stringContaining("2026-12-18T12:03:00.000Z is ambiguous because the writer's clock"),
      hint: expect.stringMatching(
        / between them: 13 \(archived at 2026-12-18T12:02:00.000Z\), 15 \(archived at .*13:03/,
      ),
    });
    for (const revision of [13n, 15n]) {
      expect(await planned(archive, { kind: 'revision', revision })).toMatchObject({ revision });
    }
  });

  test('finds the revision at a given time in a long log, or all candidates', {
    timeout: 120_000,
  }, async () => {
    const random = createChance(3).stream('clock');
    for (const [from, minutes, error] of [
      [100, 1, 60],
      [150, 90, -60],
      [60, 150, 60],
      [200, 20, -525_600],
    ] as const) {
      const isWrong = (minute: number): boolean => minute >= from && minute < from + minutes;
      const cameAt = Array.from({ length: 330 }, (_, index) => index + random.next());
      const archive = await archiveOf(cameAt.map((minute) => (isWrong(minute) ? minute + error : minute)));
      for (let round = 0; round < 8; round += 1) {
        const minute = from - 30 + random.next() * (minutes + 60);
        const right = cameAt.findLastIndex((came) => came <= minute) + 12;
        const answer = await planned(archive, time(minute)).catch((refused: unknown) => refused);
        const about = `minute ${minute}, ${error} for ${minutes} from ${from}`;
        if (!(answer instanceof RestoreError))
          expect(answer, about).toMatchObject({ revision: BigInt(right) });
        else {
          const choice = [...(answer.hint ?? '').matchAll(/(\d+) \(archived/g)].map(([, revision]) =>
            Number(revision),
          );
          expect(right, about).toBeGreaterThanOrEqual(choice[0] ?? Number.NaN);
          expect(right, about).toBeLessThanOrEqual(choice.at(-1) ?? Number.NaN);
        }
      }
    }
  });
});
