import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { type Message, option, sentences } from '../../src/base/message.ts';
import { noteCircumstances } from '../../src/cli/common/advised-options.ts';
import { applyLines } from '../../src/cli/common/reader.ts';
import { reportFailure } from '../../src/cli/failure.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import { nextHtml } from '../../src/framework/page/page-parts.ts';
import { SetupError } from '../../src/install/setup/setup.ts';
import type { Installation } from '../../src/protocol/options/package-app.ts';
import { sampleView } from '../framework/sample-view.ts';

const START = "  etcd-mesos start --config 'my etcd'";

// Unit test files share their modules, so the directory would appear in the commands that later files print.
afterEach(() => noteCircumstances({ directory: undefined }));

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
    new SetupError('step-failed', 'no archive', { hint: sentences`Set ${option('--archive')}.` }),
  );
  expect(write.mock.lastCall?.[0]).toContain(START);
});

test('start is advised with the address that a directory for Marathon needs', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'etcd-mesos-advice-'));
  writeFileSync(join(directory.path, 'marathon.json'), '{}');
  noteCircumstances({ directory: directory.path });

  expect(applyLines([option('--mem')]).at(-1)).toMatch(/ start --config .* --marathon MARATHON_URL$/);
});

test('the page says how an option is changed where this scheduler is installed', () => {
  const shown = (advice: Message, installation: Installation): string => {
    const view = sampleView({ scheduler: { ...sampleView().scheduler, ...installation } });
    return String(nextHtml(view, { advice, command: 'status' }));
  };
  const advice = sentences`Raise ${option('--mem')}.`;

  expect(shown(advice, {})).toContain('restart the scheduler');
  expect(shown(advice, { packaged: true })).toContain('Raise node.mem.');
  expect(shown(advice, { packaged: true, hasDirectory: true })).toMatch(/Raise .*options\.json/);
  expect(shown(advice, { isMarathonApp: true, hasDirectory: true })).toContain('MARATHON_URL');
  expect(shown('Repair the storage.', { hasDirectory: true })).not.toContain('options.json');
});
