import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { takeFull } from '../../src/backup/log/full.ts';
import { putWatchMark } from '../../src/backup/log/watch-mark.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createFakeMember } from '../backup/fake-member.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { clock } from '../wait.ts';
import { releasedProgram, WITH_FOLLOWER } from './released-program.ts';

const EARLIEST_MS = Date.UTC(2026, 2, 1, 9, 30);
const READ_MS = EARLIEST_MS + 60_000;

test.for([1, 2] as const)(
  'an earlier release reads late revisions in format %i, and its copy keeps their period',
  async (format, context) => {
    const program = await releasedProgram(context, WITH_FOLLOWER);
    const released = async (...args: readonly string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [program, ...args])).stdout;

    const directory = temporaryDirectory(context);
    const [original, copy] = [join(directory, 'archive'), join(directory, 'copy')];
    const place = await sampleArchive(await openDirectoryArchiveStore(original), 'a1', format);
    const client = createFakeMember().connect('http://m0');
    const then = { ...clock, wallMs: () => EARLIEST_MS };
    await takeFull({ ...place, generation: 1, client, clock: then, reason: 'a test' }, never);

    const log = await sampleWriter(place, 1);
    const revisions = sampleRevisions(2n, 9n).map((one) => ({ ...one, earliestMs: EARLIEST_MS }));
    await log.writeGap({ reason: 'begin', from: '1', to: '1' });
    await log.write({ atMs: READ_MS, leases: [], revisions });
    await log.close();
    await putWatchMark(place.archive, place.epoch, { revision: 9n, atMs: READ_MS }, never);

    expect(await released('backup', 'verify', '--archive', original)).toContain('no problems found');
    const get = ['backup', 'get', '--prefix=', '--values', '--hex', '--archive', original];
    expect(await released(...get)).toBe((await runCli(get)).stdout);

    await released('backup', 'copy', original, copy);
    const { stdout } = await runCli(['backup', 'log', '--json', '--archive', copy]);
    expect(JSON.parse(stdout)).toContainEqual(
      expect.objectContaining({ revision: '9', atMs: READ_MS, earliestMs: EARLIEST_MS }),
    );
  },
);
