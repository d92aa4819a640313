import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { planOf } from '../../../src/framework/view/plan-parts.ts';
import { readSetup, SetupError } from '../../../src/install/setup/setup.ts';
import { readCluster } from '../../../src/install/start/cluster-directory.ts';
import { wantedBy } from '../../../src/install/start/observe.ts';
import type { Platform, SchedulerService, Wanted } from '../../../src/install/start/platform.ts';
import { type StartRequest, startCluster } from '../../../src/install/start/start-cluster.ts';
import { createWaiter } from '../../../src/install/start/waiting.ts';
import type { PublishedPlan, PublishedView } from '../../../src/protocol/api/view.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { wantDetails } from '../../../src/runtime/log/details.ts';
import { expectOneScreen } from '../../cli/one-screen.ts';
import { sampleArchive, sampleView } from '../../framework/sample-view.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { clock } from '../../wait.ts';

/* The order of a start, with a real directory. test/start has the real platforms. */

let directory = '';
let keyFile = '';
let printed = '';
let inspected: Wanted[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-unit-'));
  keyFile = join(directory, 'order-key.pem');
  const options = {
    master: 'http://127.0.0.1:1',
    archive: '/mnt/archive',
    'order-key-file': 'order-key.pem',
  };
  writeFileSync(join(directory, 'options.json'), JSON.stringify(options));
  writeFileSync(join(directory, 'marathon.json'), '{}');
  writeFileSync(join(directory, 'admin.token'), 'a'.repeat(64));
  writeFileSync(keyFile, createOrderKey().pem);

  printed = '';
  inspected = [];
  wantDetails(true);
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, 'write').mockImplementation((text) => {
      printed += String(text);
      return true;
    });
  }
});
afterEach(() => {
  vi.restoreAllMocks();
  wantDetails(false);
  rmSync(directory, { recursive: true });
});

const NEW_SERVICE: SchedulerService = {
  name: 'it',
  installed: null,
  hasState: null,
  build: null,
  copyLines: null,
  absentLocations: [],
  changes: [],
  outdated: [],
  problems: [],
  notes: [],
  prepare: [],
  restart: [],
  tidy: [],
  revert: [],
};

const PENDING_UPDATE: PublishedPlan['phases'][number] = {
  id: 'phase',
  name: 'etcd',
  status: 'PENDING',
  strategy: 'serial',
  steps: [
    {
      id: 'step',
      name: 'etcd-1:[server]',
      status: 'PENDING',
      message: 'etcd-mesos 0.8.0 with etcd 3.6.18 becomes etcd-mesos 0.9.0 with etcd 3.6.18',
    },
  ],
};

interface Case extends Partial<StartRequest> {
  readonly inspect?: (wanted: Wanted) => Partial<SchedulerService>;
  readonly backupFails?: true;
  readonly running?: Partial<PublishedView>;
}

async function start({ inspect, backupFails, running, ...given }: Case): Promise<void> {
  const view = { ...sampleView(running), archive: { ...sampleArchive(), lastVerification: null } };
  const platform: Platform = {
    async inspect(wanted) {
      inspected.push(wanted);
      const restart = [{ text: `restart with ${wanted.options.bootstrap}`, run: async () => {} }];
      return { ...NEW_SERVICE, restart, ...inspect?.(wanted) };
    },
    look: async () => ({ state: 'answers', view, tasks: new Map(), notes: [] }),
    accepts: async () => true,
    command: (...words) => ({ run: [backupFails ? 'false' : 'true', ...words], typed: words.join(' ') }),
  };
  const request: StartRequest = {
    config: directory,
    master: undefined,
    marathon: undefined,
    flags: [],
    isDryRun: false,
    awaitsRollout: false,
    isConfirmed: false,
    movesSite: false,
    replacesOther: false,
    mayGoOn: async () => true,
    parseProxy: () => expect.unreachable('Marathon runs no proxy'),
    ...given,
  };

  const cluster = await readCluster(directory, request.master, request.flags);
  // Only an installed scheduler is waited for.
  const waiter = createWaiter(running === undefined ? createVirtualClock() : clock);
  await startCluster({ cluster, platform, request, waiter });
}

const stepsTaken = (): readonly string[] => printed.match(/(?<=^\+ ).*/gm) ?? [];

test('without --verbose, a start fits one screen, and names only the steps that concern the operator', async () => {
  wantDetails(false);
  await start({ master: ['http://127.0.0.1:2'], movesSite: true });

  expect(stepsTaken()).toEqual([`set master in ${directory}/options.json`, 'backup now']);
  expectOneScreen(printed);
});

test('a start observes once, and takes the steps that a dry run prints', async () => {
  await start({ master: ['http://127.0.0.1:2'], movesSite: true, isDryRun: true });
  const planned = printed.match(/(?<=^ {2}would ).*/gm) ?? [];
  expect(planned).toEqual(['restart with auto', `set master in ${directory}/options.json`]);
  expect(stepsTaken()).toEqual([]);

  inspected = [];
  await start({ master: ['http://127.0.0.1:2'], movesSite: true });
  expect(stepsTaken()).toEqual([...planned, 'backup now']);
  expect(inspected).toHaveLength(1);
});

test.for([true, false])('a size that `scale` has changed is named, with isDryRun %s', async (isDryRun) => {
  const options = JSON.parse(readFileSync(join(directory, 'options.json'), 'utf8')) as object;
  writeFileSync(join(directory, 'options.json'), JSON.stringify({ ...options, 'cluster-size': 5 }));
  const inspect = ({ fingerprint }: Wanted) => ({ installed: { fingerprint, options: null } });

  await start({ inspect, running: { size: 3 }, isDryRun });

  expect(printed).toContain('the cluster has the size 3, but options.json has 5');
});

describe.for<[string, Partial<PublishedView>]>([
  ['a scheduler of 0.8', { build: '0.8.0 (1a)' }],
  ['a scheduler of 0.9', { plans: [planOf('update', 'serial', [PENDING_UPDATE])] }],
])('members of 0.8 under %s', ([, running]) => {
  const inspect = ({ fingerprint }: Wanted) => ({ installed: { fingerprint, options: null } });

  test('are refused before anything is changed', async () => {
    await expect(start({ inspect, running })).rejects.toMatchObject({
      code: 'check-failed',
      message: expect.stringMatching(/etcd-1.* is older than release 0\.9/),
    });
    expect(stepsTaken()).toEqual([]);
  });

  test.for(['adopt', 'restore'])('do not stop --bootstrap=%s', async (bootstrap) => {
    await start({ inspect, running, flags: [`--bootstrap=${bootstrap}`] });
    expect(stepsTaken()).toContain('backup now');
  });
});

describe('a lost order key', () => {
  const flags = ['--bootstrap=restore', '--restore-with-new-ca=true'];
  beforeEach(() => rmSync(keyFile));

  test('is replaced in the first step, by the key that the plan was made for', async () => {
    await start({ flags });

    const { fingerprint, digests } = await wantedBy(await readSetup(directory));
    expect(inspected[0]).toMatchObject({ fingerprint, digests });
    expect(stepsTaken()).toEqual([
      `write ${keyFile}`,
      'restart with restore',
      'backup now',
      'restart with auto',
    ]);
  });

  test('is not replaced by a start that is refused', async () => {
    await expect(start({ flags, inspect: () => ({ twin: '/other' }) })).rejects.toMatchObject({
      code: 'other-cluster',
    });
    expect(existsSync(keyFile)).toBe(false);
  });

  test('is not replaced by a dry run, which names the step', async () => {
    await start({ flags, isDryRun: true });
    expect(printed).toContain(`would write ${keyFile}`);
    expect(existsSync(keyFile)).toBe(false);
  });

  test('is not replaced without --restore-with-new-ca', async () => {
    await expect(start({ flags: ['--bootstrap=restore'] })).rejects.toThrow('lacks order-key.pem');
  });

  test('is kept if it comes back during the observation', async () => {
    const inspect = (): object => {
      writeFileSync(keyFile, 'the real key');
      return {};
    };
    await expect(start({ flags, inspect })).rejects.toThrow('was not replaced');
    expect(readFileSync(keyFile, 'utf8')).toBe('the real key');
  });
});

describe('after a failed backup', () => {
  const failing: Case = { flags: ['--bootstrap=restore'], backupFails: true };

  test('the option for one start is still taken away', async () => {
    await expect(start(failing)).rejects.toThrow('backup now failed');
    expect(stepsTaken()).toEqual(['restart with restore', 'backup now', 'restart with auto']);
  });

  test('a second failure is shown with its hint, and does not hide the first', async () => {
    const inspect = ({ options }: Wanted): object => {
      if (options.bootstrap === 'restore') return {};
      throw new SetupError('step-failed', 'Marathon is away', { hint: 'Check your login.' });
    };
    await expect(start({ ...failing, inspect })).rejects.toThrow('backup now failed');
    expect(printed).toContain('Marathon is away\nCheck your login.');
  });
});
