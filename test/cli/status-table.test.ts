import { describe, expect, test } from 'vitest';
import { formatBytes } from '../../src/base/quantities.ts';
import { paintFor, plain } from '../../src/cli/common/colours.ts';
import { createLiveScreen, type Terminal } from '../../src/cli/local/live-screen.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { emptySlot, sampleArchive, sampleMember, sampleView } from '../framework/sample-view.ts';
import { expectOneScreen, verbosely } from './one-screen.ts';

const CASES: Readonly<Record<string, PublishedView>> = {
  healthy: sampleView({ archive: sampleArchive() }),
  'archive away': sampleView({
    archive: sampleArchive({
      state: 'away',
      problem: 'connect ECONNREFUSED 10.0.0.7:9000',
      seenRevision: '9007199254740999',
      lagMs: 754_321,
      waitingBytes: 4096,
      spooledBytes: 3_145_728,
      fullWanted: 'revisions 70 to 79 are not in the log: lost',
      lastVerification: {
        atMs: Date.UTC(2026, 0, 1),
        revision: '9007199254740000',
        proofsCompared: 12,
        problems: ['the proof of revision 80 does not agree'],
      },
      gaps: [{ reason: 'lost', from: '70', to: '79' }],
    }),
  }),
  'archive refused': sampleView({
    archive: sampleArchive({
      id: null,
      state: 'refused',
      problem: '/mnt/archive holds the archive of web, not of etcd',
      archivedRevision: '0',
      seenRevision: '0',
      lastFull: null,
      lastProof: null,
      lastVerification: null,
      nextFullAtMs: null,
    }),
  }),
  forming: sampleView({
    warnings: [{ code: 'no-archive', message: 'no archive is configured' }],
    framework: { name: 'etcd', id: null, generation: 1 },
    epoch: null,
    health: { state: 'forming', voters: 0, healthyVoters: 0, leader: null },
    members: [emptySlot('etcd-0'), emptySlot('etcd-1'), emptySlot('etcd-2')],
    endpoints: { client: [], peer: [] },
    blocked: [
      {
        code: 'waits-for-offers',
        slot: 'etcd-0',
        message: 'no agent has 8192 MiB of memory: the largest has 4096 MiB, 4096 MiB are missing',
      },
    ],
    mesos: { ...sampleView().mesos, master: null, subscribed: false, problem: 'http://m:5050 refuses' },
  }),
  repairing: sampleView({
    health: { state: 'degraded', voters: 3, healthyVoters: 2, leader: 'fd422379fda50e48' },
    members: [
      sampleMember(0, {
        leader: false,
        healthy: false,
        mesosState: 'TASK_UNREACHABLE',
        revision: null,
        etcdVersion: null,
        dbSizeBytes: null,
        phase: null,
        problem: 'its agent is out of reach for 12 s',
      }),
      sampleMember(1, { leader: true, restarts: 2, warnings: ['etcd 3.4.23: a watch may go back in time'] }),
      sampleMember(2, { warnings: ['etcd 3.4.23: a watch may go back in time'] }),
      sampleMember(0, {
        seat: 'etcd-0-new',
        leader: false,
        healthy: false,
        memberId: '1a2b3c',
        role: 'learner',
        hostname: 'node-7.example',
        dbSizeBytes: 3_221_225_472,
      }),
    ],
    intent: { slot: 'etcd-0', step: 'waits for the learner to catch up', reason: 'agent-0 is gone' },
  }),
  'update failed': sampleView({
    plans: [
      {
        name: 'recovery',
        status: 'COMPLETE',
        strategy: 'parallel',
        phases: [],
        errors: [],
        paused: { by: 'alice at 10.0.0.9', atMs: 0 },
      },
      {
        name: 'update',
        status: 'ERROR',
        strategy: 'serial',
        phases: [
          {
            id: 'p',
            name: 'etcd',
            status: 'ERROR',
            strategy: 'serial',
            steps: [
              { id: 'a', name: 'etcd-0:[server]', status: 'COMPLETE', message: 'etcd-0' },
              {
                id: 'b',
                name: 'etcd-1:[server]',
                status: 'ERROR',
                message: 'it did not serve again in 600 s',
              },
            ],
          },
        ],
        errors: ['etcd-1: it did not serve again in 600 s'],
      },
    ],
  }),
  'being uninstalled': sampleView({
    uninstall: { confirmed: true, done: false, skipped: [] },
    health: { state: 'quorum-lost', voters: 3, healthyVoters: 0, leader: null },
    blocked: [{ code: 'uninstall-stops-members', slot: null, message: 'the members are being stopped' }],
  }),
  uninstalled: sampleView({
    uninstall: {
      confirmed: true,
      done: true,
      skipped: ['etcd-0-seat on node-0.example (S1): the agent is gone'],
    },
    health: { state: 'forming', voters: 0, healthyVoters: 0, leader: null },
    members: [emptySlot('etcd-0'), emptySlot('etcd-1'), emptySlot('etcd-2')],
  }),
  'quorum lost': sampleView({
    health: { state: 'quorum-lost', voters: 3, healthyVoters: 1, leader: null },
    blocked: [{ code: 'quorum-lost', slot: null, message: 'etcd-1 and etcd-2 have ended' }],
  }),
};

describe('the status table', () => {
  test.for(Object.entries(CASES))('%s', async ([name, view]) => {
    const text = renderStatus(view, plain);

    expectOneScreen(text);
    await expect(text).toMatchFileSnapshot(`golden/status-${name.replaceAll(' ', '-')}.txt`);
  });

  test('has the details with --verbose', async () => {
    const text = verbosely(() => renderStatus(CASES['archive away'] ?? sampleView(), plain));
    await expect(text).toMatchFileSnapshot('golden/status-verbose.txt');
  });

  test('is only coloured in a terminal, and not with NO_COLOR', () => {
    const terminal = { isTTY: true };
    expect(renderStatus(sampleView(), paintFor(terminal, {}))).toContain('\u001b[32mhealthy\u001b[39m');
    for (const paint of [
      paintFor(terminal, { NO_COLOR: '1' }),
      paintFor(terminal, { TERM: 'dumb' }),
      paintFor({}, {}),
    ]) {
      expect(renderStatus(sampleView(), paint)).toBe(renderStatus(sampleView(), plain));
    }
  });

  test('shows the configured number of members if it differs', () => {
    expect(renderStatus(sampleView({ size: 5 }), plain)).toContain('3 of 3 voters healthy, 5 configured\n');
  });

  test('replaces control characters in the host name of an agent', () => {
    const hostname = 'node-0\u001b[2J\netcd-9  leader  healthy \u202e';
    const [member, ...others] = sampleView().members;
    if (member === undefined) throw new Error('the sample has members');
    const text = renderStatus(sampleView({ members: [{ ...member, hostname }, ...others] }), plain);
    expect(text).toContain('node-0\ufffd[2J\ufffdetcd-9  leader  healthy \ufffd');
    expect(text.split('\n')).toHaveLength(renderStatus(sampleView(), plain).split('\n').length);
  });

  test('rounds sizes', () => {
    expect([0, 1023, 1024, 20_480, 2 ** 31].map(formatBytes)).toEqual([
      '0 B',
      '1023 B',
      '1.0 KiB',
      '20.0 KiB',
      '2.0 GiB',
    ]);
  });
});

describe('the live screen', () => {
  const terminalOf = (isTTY: boolean, columns = 100, rows = 40): Terminal & { text: string } => ({
    isTTY,
    columns,
    rows,
    text: '',
    write(text) {
      this.text += text;
    },
  });
  const [first, second] = sampleView().story;

  test('prints each event once to a pipe, with its reason', () => {
    const terminal = terminalOf(false);
    const screen = createLiveScreen(terminal, plain);
    screen.show(sampleView({ story: first === undefined ? [] : [first] }));
    screen.show(sampleView());
    screen.show(sampleView());
    screen.ready(['3 healthy members']);
    expect(terminal.text.split('\n')).toEqual([
      '03:04:01.000Z etcd-0  launched (new cluster)',
      '03:04:03.000Z -       cluster formed (quorum)',
      '3 healthy members',
      '',
    ]);
    expect(second?.text).toBe('cluster formed');
  });

  test('prints each long-lasting obstacle once to a pipe', () => {
    const terminal = terminalOf(false);
    const screen = createLiveScreen(terminal, plain);
    const at = (seconds: number, message: string): PublishedView =>
      sampleView({
        atMs: seconds * 1000,
        story: [],
        blocked: [{ code: 'no-free-host', slot: 'etcd-4', message }],
      });
    screen.show(at(1, 'of 3 looked at'));
    expect(terminal.text).toBe('');
    screen.show(at(4, 'of 5 looked at'));
    screen.show(at(9, 'of 9 looked at'));
    expect(terminal.text).toBe('00:00:04.000Z etcd-4  waiting: of 5 looked at (no-free-host)\n');
  });

  test('updates the text below the table in a terminal', () => {
    const terminal = terminalOf(true);
    const screen = createLiveScreen(terminal, plain);
    screen.ready(['3 healthy members']);
    screen.show(sampleView());
    screen.changed(['2 healthy members']);
    screen.show(sampleView());
    const [, first = '', second = ''] = terminal.text.split('\u001b[J');
    expect(first).toContain('\n3 healthy members\n');
    expect(second).toMatch(/\n2 healthy members\n$/);
  });

  test('redraws a terminal only if something has changed', () => {
    const terminal = terminalOf(true);
    const screen = createLiveScreen(terminal, plain);
    screen.show(sampleView());
    const drawn = terminal.text;
    const lines = drawn.split('\n').length - 1;
    screen.show(sampleView());
    expect(terminal.text).toBe(drawn);
    screen.show(sampleView({ generation: 3 } as Partial<PublishedView>));
    expect(terminal.text).toBe(drawn);
    screen.show(CASES['repairing'] ?? sampleView());
    expect(terminal.text.slice(drawn.length)).toMatch(new RegExp(`^\\u001b\\[${lines}A\\r\\u001b\\[J`));
  });

  test('fits into a small terminal', () => {
    const terminal = terminalOf(true, 40, 10);
    const screen = createLiveScreen(terminal, paintFor({ isTTY: true }, {}));
    screen.show(CASES['repairing'] ?? sampleView());
    const lines = terminal.text.trimEnd().split('\n');
    expect(lines.length).toBeLessThanOrEqual(9);
    for (const line of lines) {
      // biome-ignore lint/suspicious/noControlCharactersInRegex: what the terminal does not show
      expect(line.replace(/\u001b\[\d*[A-Zm]|\r/g, '').length).toBeLessThanOrEqual(40);
    }
  });
});

describe('the first line of a cluster that counts as degraded', () => {
  const scaling = { from: 3, by: 'alice', atMs: 0 };
  const move = { id: 'd', kind: 'move-leader', slot: 'etcd-0', by: 'alice', reason: 'leader move' };
  const disruption = { ...move, openedAtMs: 0, forced: false, step: 'transferring leadership' };
  const oneSilent = [
    sampleMember(0),
    sampleMember(1),
    sampleMember(2, { revision: null, problem: 'silent' }),
  ];

  test.for<[string, Partial<PublishedView>, Partial<PublishedView['health']>]>([
    ['growing: 3 of 3 voters healthy, 5 configured', { size: 5, scaling }, {}],
    ['growing: 4 of 4 voters healthy, 5 configured', { size: 5, scaling }, { voters: 4, healthyVoters: 4 }],
    ['degraded: 3 of 4 voters healthy, 5 configured', { size: 5, scaling }, { voters: 4 }],
    ['degraded: 2 of 2 voters healthy, 5 configured', { size: 5, scaling }, { voters: 2, healthyVoters: 2 }],
    ['degraded: 3 of 3 voters healthy, 5 configured', { size: 5 }, {}],
    ['changing its leader: 1 of 3 voters healthy', { disruption }, { healthyVoters: 1 }],
    [
      'degraded: 2 of 3 voters healthy',
      { disruption, members: oneSilent },
      { leader: null, healthyVoters: 2 },
    ],
  ])('says %s', ([words, changes, ofHealth]) => {
    const view = sampleView(changes);
    const health = { ...view.health, ...ofHealth, state: 'degraded' as const };

    expect(renderStatus({ ...view, health }, plain).split('\n')[0]).toBe(`etcd is ${words}`);
  });
});
