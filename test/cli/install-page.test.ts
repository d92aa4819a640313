import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { commandBlocks, PAGES } from '../manual/command-blocks.ts';
import { skipWithout } from '../needs.ts';
import { codeBlocks, marathonApp } from './install-page.ts';

/** Checks that the examples in docs/install.md are valid. test/manual/ runs the shell commands. */
describe('docs/install.md', () => {
  let directory = '';
  beforeEach(async () => {
    directory = await mkdtemp(path.join(tmpdir(), 'etcd-mesos-unit-'));
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  test('the systemd example has valid options', () => {
    const [file] = codeBlocks('With systemd', 'json');
    const { options, warnings } = resolveOptions({
      argv: [],
      environment: {},
      file: { name: '/etc/etcd-mesos.json', content: JSON.parse(file ?? '') },
    });
    expect(options).toMatchObject({
      frameworkName: 'etcd',
      masterUrls: ['http://10.0.0.1:5050'],
      user: 'nobody',
    });
    expect(warnings).toEqual([]);
  });

  test('the systemd example has a valid unit', async (context) => {
    skipWithout(context, 'systemd-analyze');
    const unit = path.join(directory, 'etcd-mesos.service');
    const text = codeBlocks('With systemd', 'ini')[0] ?? '';
    // etcd-mesos is not installed where the tests run.
    await writeFile(unit, text.replace('/usr/local/bin/etcd-mesos', '/bin/true'));
    const { stderr } = await promisify(execFile)('systemd-analyze', ['verify', unit]);
    expect(stderr).toBe('');
  });

  test('the Marathon example has a valid environment', () => {
    const { env } = marathonApp();
    const { options, warnings } = resolveOptions({ argv: [], environment: env, file: null });
    expect(options).toMatchObject({ frameworkName: 'etcd', stateDir: 'state' });
    expect(warnings).toEqual([]);
  });
});

test.for(PAGES)('every command block of %s is tested, or says why not', (page) => {
  expect(commandBlocks(page).filter(({ mark }) => mark === 'unmarked')).toEqual([]);
});
