import { describe, expect, test } from 'vitest';
import { OptionsError, resolveOptions } from '../../../src/protocol/options/option-sources.ts';

/** Checks that realistic input from users and platforms is either accepted or rejected with a clear reason. */

const MASTER = ['--master', '10.0.0.1:5050'];

interface Sources {
  readonly environment?: Record<string, string>;
  readonly file?: unknown;
}

const resolve = (argv: readonly string[], { environment = {}, file }: Sources = {}) =>
  resolveOptions({
    argv: [...MASTER, ...argv],
    environment,
    file: file === undefined ? null : { name: 'scheduler.json', content: file },
  });

function problemOf(argv: readonly string[], sources: Sources = {}): string {
  try {
    resolve(argv, sources);
  } catch (error) {
    if (error instanceof OptionsError) return error.message;
    throw error;
  }
  throw new Error(`${argv.join(' ')} was accepted`);
}

describe('an address or a path', () => {
  test.for([
    ['--archive=s3:/bucket/etcd', 's3://bucket/prefix'],
    ['--archive=host:/export', 'remote paths are not supported: mount the directory'],
    ['--archive=~/archive', 'the shell did not replace ~'],
    ['--state-dir=~etcd/state', 'the shell did not replace ~'],
    ['--hostname=10.0.0.8:80', 'without a port'],
    ['--listen=[::]:80', 'without a port'],
    ['--master=5050', 'list of up to 9 Mesos master addresses'],
    ['--master=http:/10.0.0.1:5050', 'list of up to 9 Mesos master addresses'],
  ])('%s is rejected', ([flag = '', message = '']) => {
    expect(problemOf([flag])).toContain(message);
  });

  test('is used without surrounding spaces and brackets', () => {
    expect(resolve(['--archive= /mnt/archive ']).options.archive).toBe('/mnt/archive');
    expect(resolve(['--hostname=[::1]']).options.hostname).toBe('::1');
  });

  test('triggers a warning if a path appears in the middle of a ZooKeeper server list', () => {
    const { warnings } = resolve(['--zk-framework-persist=zk://a:2181/etcd,b:2181']);
    expect(warnings).toContainEqual(expect.stringContaining('the path /etcd,b:2181, which contains a comma'));
  });
});

describe('a variable that may belong to another program', () => {
  const environment = { CLUSTER_NAME: 'My Prod', PORT0: 'tcp', CPU_LIMIT: '500m' };

  test('is ignored if the option is set', () => {
    const { options } = resolve(['--framework-name=etcd', '--port=0', '--cpus=1'], { environment });
    expect(options).toMatchObject({ frameworkName: 'etcd', port: 0, cpus: 1 });
  });

  test('is rejected if it would be used', () => {
    expect(problemOf([], { environment })).toMatch(/CLUSTER_NAME is "My Prod"[\s\S]*CPU_LIMIT is "500m"/);
  });
});

describe('an options file', () => {
  test('is named in the message when options contradict each other', () => {
    expect(problemOf([], { file: { etcd: { 'disk-limit': 200 } } })).toContain(
      '(--disk is set by etcd.disk-limit in scheduler.json)',
    );
  });

  test('with an object instead of a value is rejected', () => {
    expect(problemOf([], { file: { cpus: {} } })).toContain('cpus in scheduler.json must be');
    expect(resolve([], { file: { node: {} } }).warnings).toEqual([]);
  });
});

test('the second of two options files is read, with a warning', () => {
  const { warnings } = resolve(['--config=a.json', '--config=b.json']);
  expect(warnings).toEqual(['--config is set twice, so the earlier value a.json is ignored']);
});

test('placement constraints are checked for likely mistakes', () => {
  expect(problemOf(['--placement=rack\u200b:GROUP_BY:3'])).toContain('an invisible character, U+200B');
  const { warnings } = resolve(['--placement=Hostname:UNIQUE']);
  expect(warnings).toContainEqual(
    expect.stringContaining('to match the host name, use lower-case "hostname"'),
  );
});
