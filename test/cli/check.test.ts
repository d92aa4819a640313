import { expect, onTestFinished, test } from 'vitest';
import { option, sentences } from '../../src/base/message.ts';
import { noteCircumstances } from '../../src/cli/common/advised-options.ts';
import { renderSetupCheck } from '../../src/cli/common/check-text.ts';
import { type CheckLine, judged } from '../../src/install/check/check-line.ts';

test('check says where a directory’s option is changed, and how that is applied', () => {
  const line: CheckLine = {
    topic: 'agents',
    ...judged('failed', 'no room', sentences`Lower ${option('--mem')}.`),
  };
  const render = (): string => renderSetupCheck({ ok: false, lines: [line] }, (text) => text);
  expect(render()).toBe('agents  failed: no room. Lower --mem.\n');

  noteCircumstances({ configuration: { kind: 'directory', directory: 'my etcd' } });
  onTestFinished(() => noteCircumstances({ configuration: undefined }));

  expect(render()).toMatch(/Lower "mem"\.\n\n.*options\.json.*\n {2}etcd-mesos start --config 'my etcd'\n$/);
});
