import { expect, onTestFinished, test } from 'vitest';
import { orAborted } from '../../../src/base/deadline.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { until } from '../../wait.ts';
import { createFakeMember, type FakeMember } from '../fake-member.ts';
import { contentOf, sampleArchive } from '../sample-log.ts';
import { start } from './archiver-run.ts';

/** Starts an archiver whose member answers one kind of request only after `answer()`. */
async function setUp(request: 'leaseTtl' | 'hashKv' | 'authState') {
  const [clock, member, slow] = [createVirtualClock(), createFakeMember(), Promise.withResolvers<void>()];
  const place = await sampleArchive(createMemoryArchiveStore());
  let isAsked = false;
  const connect: FakeMember['connect'] = (url) => {
    const client = member.connect(url);
    const delayed = async (...args: [never, AbortSignal] | [AbortSignal]): Promise<unknown> => {
      isAsked = true;
      await orAborted(args[1] ?? args[0], slow.promise);
      return await Reflect.apply(client[request], client, args);
    };
    return { ...client, [request]: delayed };
  };
  const { archiver, stop } = start(member, place, { clock, connect });
  onTestFinished(async () => await clock.during(stop()));
  await archiver.fullNow('test');
  member.write(3);
  await clock.runUntil(() => isAsked, 60_000);
  return { clock, member, place, archiver, answer: slow.resolve };
}

test.for(['leaseTtl', 'hashKv', 'authState'] as const)(
  'while %s hangs, writes are archived within a second, with the time at which they came',
  async (request) => {
    const { clock, member, place, archiver } = await setUp(request);
    const writtenMs = clock.wallMs();
    member.write(100);
    await clock.runUntil(() => archiver.status().archivedRevision === member.revision, 1000);
    const { revisions } = await contentOf(place);
    expect(revisions.slice(3)).toMatchObject(new Array(100).fill({ atMs: writtenMs }));
  },
);

test('a TTL that comes after the last write is saved by a full backup', async () => {
  const { clock, member, archiver, answer } = await setUp('leaseTtl');
  await clock.runUntil(() => archiver.status().archivedRevision === member.revision, 1000);
  answer();
  await clock.advance(1000);
  const full = await until('the full backup', 20_000, () => {
    const { lastFull } = archiver.status();
    return lastFull?.document.revision === '4' && lastFull;
  });
  expect(full.document.reason).toBe('the log lacks the TTLs of some leases');
});
