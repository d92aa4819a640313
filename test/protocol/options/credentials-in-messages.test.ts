import { expect, test } from 'vitest';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';

test.for([
  [['--master=http://me:hunter2@mesos.example'], '"http://…@mesos.example"'],
  [['me:hunter2@mesos.example'], '"…@mesos.example"'],
  [['--archive=s3://key:hunter/2@bucket'], '"s3://…@bucket"'],
  [
    ['--artifact-uri=https://a.example/?key=hunter2', '--artifact-uri=https://b.example'],
    '"https://a.example/?…"',
  ],
] as const)('the error for %j hides the credentials', ([argv, shown]) => {
  expect(() => resolveOptions({ argv, environment: {}, file: null })).toThrow(shown);
});
