import { expect, type TestContext, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { runCli } from '../cli/run-cli.ts';
import { until } from '../wait.ts';
import { MEMBERS, openSite, WAIT_MS_MAX } from './site.ts';

/* Rules D2 and E7: only `none` ends the backups to a location. */

const messageOf = ({ warnings, blocked }: PublishedView, code: string): string =>
  [...warnings, ...blocked].find((one) => one.code === code)?.message ?? '';

async function openBackedUpSite(context: TestContext) {
  const site = await openSite(context);
  const first = [`--archive=${site.at('archive')}`, `--archive-key-file=${site.at('key')}`];
  const both = [...first, `--archive-copy=${site.at('copy')}`];
  const { archive } = await site.serve(...MEMBERS, ...both);

  const check = async (...args: readonly string[]): Promise<string> =>
    (await runCli(['check', ...site.common, ...MEMBERS, ...args])).stdout.replaceAll(/\n +/g, ' ');
  return { ...site, first, both, check, archiveId: archive?.id };
}

test('a forgotten archive is refused by check, is not safe, and holds an uninstall up', async (context) => {
  const { at, start, both, check, archiveId } = await openBackedUpSite(context);
  expect(await check()).toMatch(/^archive +failed: --archive is not set.*--archive=none/m);
  expect(await check('--archive=none')).not.toMatch(/^(archive|copy) +failed/m);

  const withoutKey = [`--archive=${at('new')}`, `--archive-given-up=${archiveId}`];
  expect(await check(...withoutKey)).toMatch(/^archive +failed: .*needs a file for its key/m);
  expect((await start(...MEMBERS, ...withoutKey).ended).code).toBe(2);

  const forgetful = start(...MEMBERS, '--uninstall', '--destroy-data');
  const view = await until('the uninstall to wait', WAIT_MS_MAX, async () => {
    const seen = await forgetful.view();
    const isWaiting = messageOf(seen, 'uninstall-unarchived').includes('--archive is not set');
    return isWaiting && seen.archive?.state === 'refused' && seen.members[0]?.healthy === true && seen;
  });
  expect(view.archive?.place).toBe(at('archive'));
  expect(messageOf(view, 'archive-refused')).toContain('--archive=none');
  expect(view.safety?.verdict).toBe('no');
  await forgetful.stop();

  const mended = start(...MEMBERS, ...both);
  await until(
    'the uninstall to end',
    WAIT_MS_MAX,
    async () => (await mended.view()).uninstall?.done === true,
  );
});

test('a forgotten second location is missed until none is typed', async (context) => {
  const { at, start, serve, first, check } = await openBackedUpSite(context);

  const forgetful = start(...MEMBERS, ...first);
  const view = await until('the second location to be missed', WAIT_MS_MAX, async () => {
    const seen = await forgetful.view();
    return seen.archive?.state === 'following' && seen.archive.copy?.state === 'refused' && seen;
  });
  expect(messageOf(view, 'archive-copy-stalled')).toContain('--archive-copy=none');
  expect(view.safety?.verdict).not.toBe('yes');
  await forgetful.stop();
  expect(await check(...first)).toMatch(
    new RegExp(`^copy +failed: --archive-copy is not set.*${at('copy')}`, 'm'),
  );

  expect((await serve(...MEMBERS, ...first, '--archive-copy=none')).archive?.copy).toBeUndefined();
  expect(await check(...first)).not.toMatch(/^copy/m);
});
