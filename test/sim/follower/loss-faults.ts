import { assert } from '../../../src/base/assert.ts';
import { type Fault, TAKEOVER_MS_MAX } from './etcd-events.ts';
import type { FollowerProcess } from './follower-process.ts';

/** Long enough for the writer to hold a young archive against its catalogue. */
const SURVEY_MS = 90_000;

const lossesOf = ({ follower }: FollowerProcess): string =>
  follower?.view().archive.lastSurvey?.damage.join('\n') ?? '';

/** What a location loses while no follower runs (rule F9). */
export const LOSS_FAULTS: Readonly<Record<string, Fault>> = {
  'backup deleted': async (world, writer) => {
    const { objects } = world.archive.storage;
    const namesLost = (): readonly string[] => lossesOf(writer).match(/(?<=^full backup )\S+/gm) ?? [];
    await world.run(SURVEY_MS);
    const lostBefore = namesLost();

    for (const pauseMs of [31_000, 31_000, 3_000]) {
      world.requestFull();
      await world.run(pauseMs, 1);
    }
    await world.run(SURVEY_MS);
    assert(
      namesLost().every((name) => lostBefore.includes(name)),
      'F9 violated: a pruned backup is reported as lost',
    );

    const name = writer.follower?.view().archive.lastFull?.name ?? '';
    world.requestFull();
    await world.run(3_000, 1);
    for (const follower of world.followers) follower.kill();

    world.say(`full backup ${name} is deleted`);
    for (const key of objects.keys()) if (key.includes(name)) objects.delete(key);
    writer.start();
    await world.runUntil('F9: the loss is reported', () => lossesOf(writer).includes(name), TAKEOVER_MS_MAX);
  },

  'archive goes back': async (world, writer) => {
    const revert = world.archive.remember();
    await world.run(SURVEY_MS, 5);
    await world.run(SURVEY_MS);
    for (const follower of world.followers) follower.kill();

    world.say('the archive goes back to an older state');
    const before = new Date(world.clock.wallMs()).toISOString();
    revert();
    writer.start();
    const isReported = (): boolean =>
      (/at (\S+), it had gone back/.exec(lossesOf(writer))?.[1] ?? '') >= before;
    await world.runUntil('F9: the older archive is reported', isReported, TAKEOVER_MS_MAX);
  },
};
