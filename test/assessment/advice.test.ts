import { expect, test } from 'vitest';
import { type Configuration, howToApply, renderMessage } from '../../src/assessment/advice.ts';
import {
  command,
  type Message,
  messageFields,
  option,
  optionName,
  plainPart,
  readMessage,
  sentences,
  watchedFile,
} from '../../src/base/message.ts';
import { partsSchema } from '../../src/protocol/api/message-parts.ts';
import { ONE_START_KEYS } from '../../src/protocol/options/option-groups.ts';
import { optionSpec } from '../../src/protocol/options/options.ts';

const DIRECTORY: Configuration = { kind: 'directory', directory: 'my etcd' };
const PACKAGE: Configuration = { kind: 'package', service: '/team/etcd' };
const BY_HAND: Configuration = { kind: 'scheduler-flags' };

function lines(message: Message, configuration: Configuration): readonly string[] {
  return [
    renderMessage(message, { configuration, commandLine: plainPart }),
    ...howToApply([message], configuration),
  ];
}

test('an option is named and applied in the reader’s way', () => {
  const message = sentences`Set ${option('--tls', 'required')}.`;

  expect(JSON.stringify(message)).toBe('"Set --tls=required."');
  expect(lines(message, { kind: 'own-flags' })).toEqual(['Set --tls=required.']);
  expect(lines(message, BY_HAND)).toContain('To change an option, restart the scheduler with it.');
  expect(lines(message, DIRECTORY)).toEqual([
    'Set "tls": "required".',
    'Change options in options.json. To apply any edit of the directory, run:',
    "  etcd-mesos start --config 'my etcd'",
  ]);
  expect(lines(message, PACKAGE)).toEqual([
    'Set service.tls=required.',
    'To set service.tls, write {"service": {"tls": VALUE}} to FILE.',
    'To apply FILE, run:',
    '  dcos etcd --name=/team/etcd update start --options=FILE',
  ]);
});

test.for([...ONE_START_KEYS, 'rehearseInto' as const])('%s is kept out of options.json', (key) => {
  const flag = `--${optionSpec(key).name}`;
  const shown = lines(option(flag), DIRECTORY);
  expect([shown[0], shown.at(-1)]).toEqual([
    flag,
    `${flag} goes on that command line, not into options.json.`,
  ]);
});

test('on DC/OS, a password goes into a secret, and not into the key', () => {
  expect(lines(option('--etcd-password-file'), PACKAGE)[0]).toBe(
    'the secret that etcd.root_password_secret names',
  );
});

test('an edited file needs start only in a directory', () => {
  expect(lines(watchedFile('the file'), DIRECTORY)).toContain("  etcd-mesos start --config 'my etcd'");
  expect(lines(watchedFile('the file'), BY_HAND)).toContain('The scheduler reads an edited file by itself.');
});

test('an option that is only mentioned is not applied', () => {
  expect(lines(optionName('--mem'), PACKAGE)).toEqual(['node.mem']);
});

test('the plain message counts if its parts are unknown, or say something else', () => {
  const parts = partsSchema.parse(['See ', { link: 'the manual' }]);
  expect(readMessage({ message: 'See the manual', parts })).toBe('See the manual');
  expect(readMessage({ ...messageFields(command('status')), message: 'shortened' })).toBe('shortened');
});
