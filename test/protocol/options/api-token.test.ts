import { expect, test } from 'vitest';
import type { OptionInputs } from '../../../src/protocol/options/option-reader.ts';
import { type ResolvedOptions, resolveOptions } from '../../../src/protocol/options/option-sources.ts';

function resolve({ argv = [], environment = {}, file = null }: Partial<OptionInputs>): ResolvedOptions {
  return resolveOptions({ argv: ['--master=10.0.0.1:5050', ...argv], environment, file });
}

test('the API token is read from the environment or the options file, without expanding variables', () => {
  const token = 'a$PORT0"b';
  const fromEnvironment = resolve({ environment: { ETCD_MESOS_API_TOKEN: `${token}\n`, PORT0: '1' } });
  const fromFile = resolve({ file: { name: 'options.json', content: { 'api-token': token } } });
  expect(fromEnvironment).toMatchObject({ options: { apiToken: token }, warnings: [] });
  expect(fromFile).toMatchObject({ options: { apiToken: token }, warnings: [] });
});

test('the API token is rejected as a flag', () => {
  expect(() => resolve({ argv: ['--api-token=hunter2'] })).toThrow(
    /^--api-token cannot be set on the command line, where other users can read it$/,
  );
});

test.for(['hunter 2', 'hünter2', 'zk://a@hunter 2'])('the invalid API token %s is not printed', (token) => {
  expect(() => resolve({ environment: { ETCD_MESOS_API_TOKEN: token } })).toThrow(
    /^ETCD_MESOS_API_TOKEN is invalid; it must be up to 4096 printable ASCII characters, without spaces$/,
  );
});
