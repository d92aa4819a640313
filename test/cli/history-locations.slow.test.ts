import { mkdirSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { fullName } from '../../src/backup/format/object-keys.ts';
import { otherRevisions } from '../backup/copy/other-writes.ts';
import { sampleWriter } from '../backup/sample-log.ts';
import { damageFulls, hang, TwoLocations, timeOf } from './two-locations.ts';

const GET = ['backup', 'get', '--prefix', '/', '--values', '--json'];
const READERS = [GET, ['backup', 'log', '--json'], ['backup', 'diff', '15', 'head']];

const FAILURES: Readonly<Record<string, (site: TwoLocations) => unknown>> = {
  gone: () => undefined,
  empty: (site) => mkdirSync(site.path('first')),
  hanging: (site) => hang(site.path('first')),
  older: (site) => site.write('first', 20),
};

describe('the commands that read the history', () => {
  test.for(Object.entries(FAILURES))(
    'give the second location’s data if the first is %s',
    async ([, fail], context) => {
      const site = new TwoLocations(context);
      await site.write('second', 30);
      await fail(site);

      const check = async (words: readonly string[]): Promise<void> => {
        const wanted = await site.run(...words, '--archive', site.path('second'));
        const { code, stdout, stderr } = await site.run(...words);

        expect([code, stdout], stderr).toEqual([0, wanted.stdout]);
        expect(stdout).toMatch(/\b30\b/);
        expect(stderr).toContain(`the second backup location, ${site.path('second')}, is used`);
      };
      await Promise.all(READERS.map(check));
    },
  );

  test('read the spool as if it were archived', async (context) => {
    const site = new TwoLocations(context);
    await site.spool('state', await site.write('first', 20), 21, 30);
    const whole = new TwoLocations(context);
    await whole.write('first', 30);

    for (const words of READERS) {
      const { code, stdout, stderr } = await site.run(...words);
      expect([code, stdout], stderr).toEqual([0, (await whole.run(...words)).stdout]);
      expect(stderr).toContain(`with the spool ${site.path('state/spool')}`);
    }
  });

  test('go on with the second location if the data of the first is damaged', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 30);
    await site.write('second', 30);
    const sound = await site.run(...GET);
    expect(sound.stderr).not.toContain('is used');

    damageFulls(site.path('first'));
    const { code, stdout, stderr } = await site.run(...GET);
    expect([code, stdout], stderr).toEqual([0, sound.stdout]);
    expect(stderr).toContain('is used, because the first has failed');
  });

  test('leave the choice between two histories to the operator', async (context) => {
    const site = new TwoLocations(context, 'scheduler');
    await site.write('second', 25);
    const log = await sampleWriter(await site.write('first', 20), 2);
    await log.write({ atMs: timeOf(1, 21), leases: [], revisions: otherRevisions(21n, 22n) });
    await log.close();

    const { code, stdout, stderr } = await site.run(...GET, '--at', '24');
    expect([code, stdout, stderr]).toEqual([2, '', expect.stringContaining('different writes in epoch 1')]);

    const list = await site.run('backup', 'list');
    expect([list.code, list.stdout]).toEqual([0, expect.stringContaining('different writes in epoch 1')]);
  });
});

test('without the first location, `show` reads the second, and `verify` checks it but fails', async (context) => {
  const site = new TwoLocations(context);
  await site.write('second', 30);

  expect((await site.run('backup', 'show', fullName(timeOf(1, 11), 1))).code).toBe(0);

  const { code, stdout } = await site.run('backup', 'verify', '--json', '--no-restore');
  expect([code, JSON.parse(stdout)]).toMatchObject([
    1,
    { place: site.path('second'), epochs: [{}], problems: [{ object: site.path('first') }] },
  ]);
});

describe('after etcd was emptied and restored', () => {
  const from = new Date(timeOf(1, 29)).toISOString();

  async function writeEpochs(site: TwoLocations): Promise<void> {
    await site.write('first', 30);
    await site.write('first', 12, { epoch: 2 });
    await site.write('first', 13, { epoch: 3 });
  }

  test('the log goes back through the epochs, and says which a revision belongs to', async (context) => {
    const site = new TwoLocations(context);
    await writeEpochs(site);

    const { stdout } = await site.run('backup', 'log', '--from', from, '--json');
    const items: readonly { revision?: string; earlier?: number }[] = JSON.parse(stdout);
    const story = items.map(({ revision, earlier }) => revision ?? `was ${earlier}`);
    expect(story.filter((each, index) => each !== story[index - 1])).toEqual([
      '29',
      '30',
      'was 1',
      '12',
      'was 2',
      '12',
      '13',
    ]);

    expect((await site.run('backup', 'log', '--from', from)).stdout).toContain('from above, add --epoch 1.');
  });

  test('hints name the epoch with the data, and not the emptied one', async (context) => {
    const site = new TwoLocations(context);
    await writeEpochs(site);

    for (const words of [
      ['backup', 'log', '--summary', '--from', from],
      [...GET, '--at', '25'],
    ]) {
      const { stderr } = await site.run(...words);
      expect(stderr.match(/--epoch\s+\d/g)?.map((option) => option.at(-1))).toEqual(['1']);
    }
  });
});
