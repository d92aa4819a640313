import { execFile } from 'node:child_process';
import { describe, expect, onTestFinished, test } from 'vitest';
import { plain } from '../../src/cli/common/colours.ts';
import { renderReport } from '../../src/cli/recovery/report-table.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import { type RestorePreview, withoutDeletedFiles } from '../../src/protocol/api/recoveries.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { Hazard } from '../../src/protocol/record/move.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { PROGRAM } from '../built-program.ts';
import { apiOf, GENERATED, NO_RECOVERIES } from '../framework/api/api-fixture.ts';
import { OUTLOOK, RECOVERY_REPORT, viewWith } from '../framework/sample-recovery.ts';
import { sampleArchive } from '../framework/sample-view.ts';
import { expectOneScreen, verbosely } from './one-screen.ts';
import { type CliResult, runCli } from './run-cli.ts';

const OWNER = { ETCD_MESOS_API_TOKEN: GENERATED.token.secret };

/** Runs a command against the real API. Any approval immediately results in `report`. Stdin is left open. */
async function run(
  args: string,
  answer: string,
  before: PublishedView | (() => PublishedView),
  report: RecoveryReport = RECOVERY_REPORT,
  preview: Partial<RestorePreview> = {},
  after = (): PublishedView =>
    viewWith({ last: { ...report, tookMs: 1, loss: report.result?.loss ?? null } }),
): Promise<Omit<CliResult, 'signal'> & { readonly commands: readonly OperatorCommand[] }> {
  const commands: OperatorCommand[] = [];
  const current = typeof before === 'function' ? before : () => before;
  const server = await startApiServer(
    () =>
      apiOf(commands.length === 0 ? current() : after(), {
        reports: () => Promise.resolve([report]),
        resolveRestore: async (query) => ({ ...(await NO_RECOVERIES.resolveRestore(query)), ...preview }),
        submit: (command) => {
          commands.push(command);
          return Promise.resolve({ outcome: 'done', message: 'approved', recovery: report.id });
        },
      }),
    { listen: '127.0.0.1', port: 0 },
  );
  onTestFinished(() => server.close());
  const options = { env: { ...OWNER, ETCD_MESOS_SCHEDULER: `127.0.0.1:${server.port}` }, timeout: 60_000 };
  return await new Promise((resolve) => {
    const child = execFile(process.execPath, [PROGRAM, ...args.split(' ')], options, (_, stdout, stderr) =>
      resolve({ code: child.exitCode, stdout, stderr, commands }),
    );
    child.stdin?.write(answer);
  });
}

describe('recover', () => {
  const outage = viewWith({ outlook: OUTLOOK });

  test('shows the choices, and changes nothing if the operator declines', async () => {
    const result = await run('recover --host-off agent-1', '\n', outage);
    expect(result).toMatchObject({ code: 1, commands: [] });
    await expect(result.stdout + result.stderr).toMatchFileSnapshot('golden/recover.txt');
  });

  test.for([
    ['--source archive', /best source +"all" keeps .* at most the last 9m2s .* source +"archive" keeps/],
    ['--verbose', /"archive" keeps the archive loss possible: an unknown number/],
  ] as const)('compares the sources with %s', async ([options, expected]) => {
    const { stdout } = await run(`recover --host-off agent-1 ${options}`, '\n', outage);
    expect(stdout.replace(/\s+/g, ' ')).toMatch(expected);
  });

  test('waits for a scheduler that has not looked at the members yet', async () => {
    const healthy = viewWith({});
    const unknown: PublishedView = { ...healthy, health: { ...healthy.health, state: 'unknown' } };
    let looks = 0;

    const result = await run('recover --host-off agent-1 --yes', '', () => {
      looks += 1;
      return looks < 5 ? unknown : outage;
    });

    expect(result).toMatchObject({ code: 0, commands: [{ kind: 'recover' }] });
    expect(result.stdout).toContain('waiting for the scheduler to look at the members');
  });

  test('names a misspelt host beside the right one', async () => {
    const result = await run('recover --host-off agent1 --yes', '', outage);
    expect(result).toMatchObject({ code: 1, commands: [] });
    expect(result.stderr).toContain('running on agent-1, but --host-off names agent1');
  });

  test('warns of two clusters if it does not know the hosts of some members', async () => {
    const outlook = { ...OUTLOOK, members: OUTLOOK.members.slice(0, 1), notFound: ['etcd-1', 'etcd-2'] };
    const { stdout } = await run('recover', '\n', viewWith({ outlook }));
    expect(stdout.replaceAll('\n', ' ')).toMatch(
      /where etcd-1 and etcd-2 ran.*two clusters may accept writes/,
    );
  });

  test('does not advise waiting for a member that is paused', async () => {
    const waiting = viewWith({ outlook: { ...OUTLOOK, mayRecover: false } });
    expect((await run('recover', '', waiting)).stderr).toContain('Try again later');

    const members = waiting.members.map((member) => ({ ...member, paused: { by: 'alice', atMs: 0 } }));
    const { stdout, stderr } = await run('recover', '', { ...waiting, members });
    expect(stdout).toContain('member resume');
    expect(stderr).toContain('Nothing was changed');
  });

  test('says what could not be read if there is nothing to recover from', async () => {
    const unread = 'the archive cannot be read: EACCES';
    const result = await run(
      'recover --host-off agent-1 --yes',
      '',
      viewWith({ outlook: { ...OUTLOOK, choices: [], unread } }),
    );
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('EACCES'), commands: [] });
  });

  test('warns that the archive may lack the authentication that the cluster had', async () => {
    const view = viewWith({ outlook: { ...OUTLOOK, authentication: true } });
    const { stdout, stderr } = await run('recover --host-off agent-1 --source archive', '\n', view);
    expect(stdout + stderr).toContain('--allow-no-authentication');
  });

  test('approves the outage and the source that it has shown', async () => {
    const result = await run('recover --host-off agent-1 --json', 'yes\n', outage);
    expect(result).toMatchObject({
      code: 0,
      commands: [{ outage: 'outage-1', source: 'all', hostsOff: ['agent-1'] }],
    });
    expect(JSON.parse(result.stdout)).toEqual(withoutDeletedFiles(RECOVERY_REPORT));
  });

  test('ends with the next step if the approved recovery needs another approval', async () => {
    const { id, kind, by, openedAtMs } = RECOVERY_REPORT;
    const running = { id, kind, by, openedAtMs, attempt: 2, step: 'fetch', jobs: [] };
    const halted = viewWith({ running, outlook: { ...OUTLOOK, state: 'asking' } });
    let passes = 0;
    const after = (): PublishedView => {
      passes += 1;
      return { ...halted, counters: { ...halted.counters, passes } };
    };

    const { code, stderr } = await run(
      'recover --host-off agent-1 --yes',
      '',
      outage,
      RECOVERY_REPORT,
      {},
      after,
    );

    expect(code).toBe(1);
    expect(stderr).toMatch(/^the recovery cannot continue: .* recover --host-off agent-1.*\n$/);
  });

  test('does not skip an unread archive unless --source says so', async () => {
    const choices = OUTLOOK.choices.slice(0, 1).map((choice) => ({ ...choice, source: 'disks' as const }));
    const view = { ...viewWith({ outlook: { ...OUTLOOK, choices } }), archive: sampleArchive() };
    const result = await run('recover --host-off agent-1 --yes', '', view);
    expect(result).toMatchObject({
      code: 1,
      commands: [],
      stderr: expect.stringMatching(/Mount or repair it.*--source disks/s),
    });
    const read = {
      ...view,
      recovery: { ...view.recovery, outlook: { ...OUTLOOK, choices, archiveRead: true } },
    };
    expect((await run('recover --host-off agent-1 --yes', '', read)).commands).toMatchObject([
      { source: 'disks' },
    ]);
  });

  test('waits for an archive that is still being read, instead of calling it missing', async () => {
    const reading = viewWith({ outlook: { ...OUTLOOK, choices: [], isReadingArchive: true } });
    const views = [reading, reading];
    const result = await run('recover --host-off agent-1 --yes', '', () => views.pop() ?? outage);
    expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/^reading the archive\n/) });
  });

  test('does not approve a loss that has grown while the question was open', async () => {
    let boundMs = 0;
    const result = await run('recover --host-off agent-1', 'y\n', () => {
      boundMs += 120_000;
      const choice = { source: 'all', keeps: 'a disk', loss: { kind: 'possible', boundMs } } as const;
      return viewWith({ outlook: { ...OUTLOOK, choices: [choice] } });
    });
    expect(result).toMatchObject({ code: 1, commands: [], stderr: expect.stringContaining('have changed') });
  });

  test('asks nothing if the scheduler would refuse the answer', async () => {
    const result = await run(
      'recover --host-off agent-1',
      'y\n',
      viewWith({ outlook: { ...OUTLOOK, mayRecover: false } }),
    );
    expect(result).toMatchObject({ code: 1, commands: [], stderr: expect.stringContaining('75 seconds') });
  });

  describe('with a member that Mesos still reports as running', () => {
    const members = OUTLOOK.members.map((member) =>
      member.fate === 'unreachable' ? { ...member, fate: 'silent' as const } : member,
    );
    const choices = [
      { source: 'all', keeps: 'the survivor’s disk', loss: { kind: 'possible', boundMs: 9_000 } },
    ] as const;
    const witnessedIn = (leftMs: number): PublishedView => {
      const ifConfirmed = { hosts: ['agent-1'], leftMs, choices: [...choices] };
      return viewWith({ outlook: { ...OUTLOOK, members, mayRecover: false, ifConfirmed } });
    };

    test('waits for the survivor, and shows what is left without the confirmed host', async () => {
      const views = [witnessedIn(500), witnessedIn(1_000)];
      const result = await run('recover --host-off agent-1 --yes', '', () => views.pop() ?? witnessedIn(0));
      expect(result).toMatchObject({ code: 0, commands: [{ hostsOff: ['agent-1'] }] });
      expect(result.stdout).toMatch(/^waiting to see whether.*keeps the survivor’s disk/s);
    });

    test('names the host that was left out', async () => {
      const { code, stderr, commands } = await run('recover --host-off agent-2 --yes', '', witnessedIn(0));
      expect([code, commands]).toEqual([1, []]);
      expect(stderr).toContain('may still be running on agent-1,');
    });

    test('says that a confirmed host still accepts connections, and blames no other', async () => {
      const frozen = members.map((one) =>
        one.fate === 'silent' ? { ...one, isListening: true as const } : one,
      );
      const view = viewWith({ outlook: { ...OUTLOOK, members: frozen, mayRecover: false } });

      const { code, stderr, commands } = await run('recover --host-off agent-1 --yes', '', view);
      expect([code, commands]).toEqual([1, []]);
      expect(stderr).toMatch(/does not count for agent-1,.*accept connections.*Switch it off/s);
      expect((await run('recover --host-off agent-2 --yes', '', view)).stderr).not.toContain('Switch it off');
    });

    test('says that a confirmation lacks a survivor', async () => {
      const silent = members.map((one) => ({ ...one, fate: 'silent' as const }));
      const view = viewWith({ outlook: { ...OUTLOOK, members: silent, mayRecover: false } });

      const { stderr } = await run('recover --host-off agent-1 --yes', '', view);
      expect(stderr).toMatch(/does not count while no member is within reach.*Try again later/s);
    });

    test('fills in no host', async () => {
      const { code, stdout, stderr, commands } = await run('recover --yes', '', witnessedIn(0));
      expect([code, commands]).toEqual([1, []]);
      expect(stdout + stderr).not.toContain('--host-off');
    });
  });

  test('advises all hosts, also those that were named', async () => {
    const members = OUTLOOK.members.map((member) => ({ ...member, fate: 'unreachable' as const }));
    const { stderr } = await run(
      'recover --host-off agent-1',
      '',
      viewWith({ outlook: { ...OUTLOOK, members } }),
    );
    expect(stderr).toContain('--host-off agent-0 --host-off agent-1');
  });

  test('--yes does not vouch for a host', async () => {
    const result = await run('recover --yes', '', outage);
    expect(result).toMatchObject({
      code: 1,
      commands: [],
      stderr: expect.stringContaining('--host-off agent-1'),
    });
  });
});

describe('restore --into-cluster', () => {
  test('fails with the reason if the restore is cancelled', async () => {
    const report = {
      ...RECOVERY_REPORT,
      kind: 'restore',
      state: 'cancelled',
      reason: 'no space',
      result: null,
    } as const;
    const result = await run('restore --into-cluster --to 17', 'y\n', viewWith({}), report);
    expect(result).toMatchObject({ code: 1, commands: [{ kind: 'restore', replaces: 1 }] });
    expect(result.stdout).toMatch(/discards +every write after revision 17.*cancelled: no space/s);
  });

  test('warns before it asks if the cluster has authentication enabled', async () => {
    const blocked = [{ code: 'needs-user', slot: null, message: 'authentication is enabled' }] as const;
    const ask = async (view: PublishedView): Promise<string> =>
      (await run('restore --into-cluster --to 17', '\n', view)).stdout;
    expect(await ask({ ...viewWith({}), blocked: [...blocked] })).toContain('--allow-no-authentication');
    expect(await ask(viewWith({}))).not.toContain('authentication');
  });

  const kubernetes = { isCertain: true, retiredKeys: [], notCompared: null };
  const running = { controllers: { leases: ['/registry/leases/a'], notObserved: null } };
  const unread = { controllers: { leases: [], notObserved: 'no quorum' } };

  test.for<[string, string, Partial<RestorePreview>, number, string]>([
    [' --yes', 'y\n', running, 1, 'add --allow-running-controllers'],
    [' --yes', '', { ...unread, kubernetes }, 1, 'may run'],
    [' --yes', '', unread, 0, 'approved'],
    [' --yes --allow-running-controllers', '', running, 0, 'kube-controller-manager runs'],
    [' --allow-running-controllers', '\n', running, 1, 'Restore now?'],
    ['', 'y\n\n', running, 1, 'Restore now?'],
    ['', 'y\ny\n', running, 0, 'Go on although'],
  ])('controllers need their own consent: "%s", %j, %j', async ([options, answer, preview, code, text]) => {
    const args = `restore --into-cluster --to 17${options}`;
    const result = await run(args, answer, viewWith({}), RECOVERY_REPORT, preview);

    expect([result.code, result.commands.length]).toEqual([code, 1 - code]);
    expect(result.stdout + result.stderr).toContain(text);
  });

  test.for([
    ['', 'needs --to'],
    [' --to 17 --archive other', '--archive cannot be used'],
  ] as const)('rejects the options "%s"', async ([options, message]) => {
    const result = await run(`restore --into-cluster --yes${options}`, '', viewWith({}));
    expect(result).toMatchObject({ code: 2, commands: [], stderr: expect.stringContaining(message) });
  });
});

test('recovery discard asks before it deletes the old data of a running member', async () => {
  const view = viewWith({ keptOldData: [{ seat: 's0', slot: 'etcd-0', hostname: 'agent-0' }] });
  expect(await run('recovery discard s0', 'y\n', view)).toMatchObject({
    code: 0,
    commands: [{ kind: 'discard-disk', seat: 's0' }],
    stderr: expect.stringContaining('The member keeps running. Delete its old data?'),
  });
});

test('a report names a snapshot file only while no member has its volume', async () => {
  const disk = { seat: 's1', slot: 'etcd-1', hostname: 'agent-1' };
  const kept = viewWith({ oldDisks: [{ ...disk, recovery: null, sinceMs: 1, state: 'kept' }] });
  for (const command of ['recovery show --verbose', 'recovery show --json']) {
    expect((await run(command, '', kept)).stdout).toContain('salvaged.db');
    const { code, stdout } = await run(command, '', viewWith({ keptOldData: [disk] }));
    expect([code, stdout.includes('salvaged.db')]).toEqual([0, false]);
  }
});

test('a report fits 80 columns and rounds the loss bound up', async () => {
  const text = renderReport(RECOVERY_REPORT, plain);
  expect(text).not.toMatch(/.{81}/);
  expect(renderReport({ ...RECOVERY_REPORT, lateDisks: [] }, plain)).toContain('the last 2s');
  expectOneScreen(text);
  await expect(text).toMatchFileSnapshot('golden/recovery-report.txt');
});

test('a report has the evidence, the steps and the old disks with --verbose', async () => {
  const text = verbosely(() => renderReport(RECOVERY_REPORT, plain));
  await expect(text).toMatchFileSnapshot('golden/recovery-report-verbose.txt');
});

test.for([
  [null, 'It is unknown whether two clusters ran'],
  [-1_000, 'Two clusters did not run'],
  [30_000, 'Two clusters ran'],
] as const)('a report begins with what an old disk has shown: quorum at %s ms', ([afterMs, verdict]) => {
  const quorum = afterMs === null ? {} : { quorumAtMs: RECOVERY_REPORT.decidedAtMs + afterMs };
  const lateDisks = RECOVERY_REPORT.lateDisks.map((disk) => ({ ...disk, ...quorum }));
  const text = renderReport({ ...RECOVERY_REPORT, lateDisks }, plain).replace(/\s+/g, ' ');
  expect(text).toMatch(
    new RegExp(`^result writes lost: [^.]+ 1 change, up to revision 122[^.]+. ${verdict}`),
  );
  expect(text).not.toContain('at most');
});

test.for([
  ['121', /^result writes lost: .* lacks, except perhaps any up to revision 121\./],
  ['122', /^result loss possible: /],
] as const)(
  'a report calls no change lost that may be in the recovered revision %s',
  ([revision, expected]) => {
    const result = RECOVERY_REPORT.result ?? expect.unreachable();
    const file = { ...result.file, revision, committedRevision: '120' };
    const text = renderReport({ ...RECOVERY_REPORT, result: { ...result, file } }, plain);
    expect(text.replace(/\s+/g, ' ')).toMatch(expected);
  },
);

test('status does not show the member of a lost host as running', () => {
  const view = viewWith({});
  const lost = {
    healthy: false,
    phase: 'running',
    revision: null,
    mesosState: 'TASK_GONE_BY_OPERATOR',
  } as const;
  const members = view.members.map((member) => ({ ...member, ...lost }));
  expect(renderStatus({ ...view, members }, plain)).toMatch(/gone_by_operator +no response/);
});

/** Runs a command against a scheduler whose rehearsal finds these hazards. */
async function moveIn(args: string, hazards: Hazard[], largestKey?: string) {
  const found = {
    setup: '',
    authRevision: null,
    hasRun: true,
    isCompacted: false,
    requestBytesMax: 1,
    quotaBytes: 1,
    hazards,
    warnings: [],
    untested: [],
  };
  const rehearsal = { id: 'r', atMs: 1, pauseMs: 1, sizeBytes: 1, leases: [], hasElections: false, found };
  const move = { state: 'waiting', from: [], old: null, proxies: [], rehearsal };
  const view = { ...viewWith({}), move };
  const submit = () => Promise.resolve({ outcome: 'done', message: 'begun', recovery: 'r' } as const);
  let passes = 0;
  const server = await startApiServer(
    () => {
      passes += 1;
      return apiOf(
        { ...view, counters: { ...view.counters, passes } },
        { submit, largestKey: () => largestKey },
      );
    },
    { listen: '127.0.0.1', port: 0 },
  );
  onTestFinished(() => server.close());
  const result = await runCli(['move-in', ...args.split(' '), `--scheduler=127.0.0.1:${server.port}`], OWNER);
  return { ...result, move };
}

test('move-in cut-over --json prints the findings if a hazard refuses it', async () => {
  const hazards = [{ name: 'v2-keys', message: 'the old cluster has keys of the v2 API' }];
  const result = await moveIn('cut-over --yes --json', hazards);
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('--accept v2-keys') });
  expect(JSON.parse(result.stdout)).toEqual(result.move);
});

test.for(['rehearse', 'cut-over'])('move-in %s names the key of a large value', async (verb) => {
  const hazards = [{ name: 'large-values', message: 'a value is large' }];
  const { stdout } = await moveIn(verb, hazards, '/registry/big');
  expect(stdout).toMatch(/a value is large\n +key: \/registry\/big\n/);
});
