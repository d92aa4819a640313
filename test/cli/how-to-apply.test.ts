import { afterEach, expect, test, vi } from 'vitest';
import { noteCircumstances } from '../../src/cli/common/advised-options.ts';
import { howToApply } from '../../src/cli/common/how-to-apply.ts';
import { reportFailure } from '../../src/cli/failure.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import { nextHtml } from '../../src/framework/page/page-parts.ts';
import { SetupError } from '../../src/install/setup/setup.ts';
import { sampleView } from '../framework/sample-view.ts';

const START = "  etcd-mesos start --config 'my etcd'";

// Unit test files share their modules, so the directory would appear in the commands that later files print.
afterEach(() => noteCircumstances({ directory: undefined }));

test.for([
  'Restart the scheduler with --tls=required.',
  'Restart it without --tls-ca-certificate-file first.',
  'Start every scheduler with --allow-drills',
  'If they were never added, restart it with the --cluster-size that the cluster had',
  'If it is a mistake, restart this scheduler with --archive /mnt/archive-2',
])('the owner of a directory learns how to follow: %s', (advice) => {
  expect(howToApply([advice], 'my etcd')).toEqual([expect.stringContaining('options.json'), START]);
});

test('an option for one start is kept out of the file', () => {
  expect(howToApply(['start with --bootstrap=restore to use the archive'], 'my etcd').at(-1)).toBe(
    '--bootstrap goes on that command line, not into options.json.',
  );
});

test.for(['If they work, restart the scheduler.', 'names that start with etcd- are reserved'])(
  'nothing is added to: %s',
  (message) => expect(howToApply([message], 'my etcd')).toEqual([]),
);

test.for(['memory-low', 'no-archive', 'api-tokens'])(
  'status names start for %s only with a directory',
  (code) => {
    const view = sampleView({ warnings: [{ code, message: '' }] });
    const statusWith = (directory: string | undefined): string => {
      noteCircumstances({ directory });
      return renderStatus(view, (text) => text, { explainsWarnings: true });
    };
    expect(statusWith('my etcd')).toContain(`${START}\n`);
    expect(statusWith(undefined)).not.toContain('etcd-mesos start');
  },
);

test('the hint of an error is followed by start', async () => {
  noteCircumstances({ directory: 'my etcd' });
  using write = vi.spyOn(process.stderr, 'write').mockImplementation((_, done: unknown) => {
    (done as () => void)();
    return true;
  });
  await reportFailure(
    new SetupError('step-failed', 'no archive', { hint: 'Start the scheduler with --archive.' }),
  );
  expect(write.mock.lastCall?.[0]).toContain(START);
});

test('the page, which cannot know of a directory, mentions it beside such advice', () => {
  const shown = (advice: string): string => String(nextHtml(sampleView(), { advice, command: 'status' }));
  expect(shown('Start the scheduler with --archive.')).toContain('options.json');
  expect(shown('Repair the storage.')).not.toContain('options.json');
});
