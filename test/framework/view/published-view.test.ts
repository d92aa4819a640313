import { describe, expect, it } from 'vitest';
import { plain } from '../../../src/cli/common/colours.ts';
import { renderRecoveries } from '../../../src/cli/recovery/report-table.ts';
import { renderStatus } from '../../../src/cli/status/status-table.ts';
import { recordChanges } from '../../../src/framework/view/activities.ts';
import { createMetrics } from '../../../src/framework/view/metrics.ts';
import { publishedViewOf } from '../../../src/framework/view/published-view.ts';
import type { SchedulerSnapshot } from '../../../src/framework/view/snapshot.ts';
import { publishedViewSchema } from '../../../src/protocol/api/view.ts';
import { peerUrlOf } from '../../../src/protocol/launch.ts';
import type { EtcdMember, MemberStatus, Probe } from '../../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { NO_RECOVERY_WORK } from '../../../src/protocol/recovery/jobs.ts';
import { decide } from '../../../src/reconcile/decide.ts';
import type { MemberView, Observation } from '../../../src/reconcile/observation.ts';
import { NO_RESULTS } from '../../../src/reconcile/recovery/requests.ts';
import { probe, status } from '../fake-master.ts';
import { CONFIG, disruption, record, seat } from '../fixtures.ts';
import { RECOVERY, RECOVERY_REPORT } from '../sample-recovery.ts';

const BY = { build: 'test', scheduler: { url: 'http://10.0.0.8:23400', elected: false, terms: 1 } };

const seats: readonly Seat[] = [0, 1, 2].map((at) =>
  seat({ id: `s${at}`, slot: `etcd-${at}`, host: `10.0.0.${at + 1}`, task: `etcd-${at}__one` }),
);
const formed: ClusterRecord = record({
  seats: [...seats],
  epoch: { ...record().epoch, phase: 'formed', clusterId: 'c1' },
});
const members: readonly EtcdMember[] = seats.map((one, at) => ({
  id: `a${at}`,
  name: one.slot,
  peerUrls: [peerUrlOf(one)],
  clientUrls: [],
  isLearner: at === 2,
}));

function statusOf(one: Seat, at: number, confirmed = true): MemberStatus {
  return status({
    seat: one.id,
    slot: one.slot,
    task: one.task,
    phase: 'running',
    probe: probe({
      memberId: `a${at}`,
      isLearner: at === 2,
      revision: '18446744073709551615',
      confirmedMembers: confirmed ? [...members] : null,
      localMembers: [...members],
    }),
  });
}
const view = (given: MemberStatus, changes: Partial<MemberView> = {}): MemberView => ({
  status: given,
  ageMs: 10,
  failingMs: 0,
  notServingMs: 0,
  ...changes,
});

function snapshot(
  ours: ClusterRecord | null,
  views: Readonly<Record<string, MemberView>> = {},
): SchedulerSnapshot {
  const observation: Observation = {
    wallMs: 1,
    monotonicMs: 0,
    elapsedMs: 0,
    freshId: 'x',
    mesos: {
      subscribed: true,
      unanswered: new Set(),
      tasks: new Map([
        ['etcd-0__one', { kind: 'alive', state: 'TASK_RUNNING', agentId: 'S1', healthy: true }],
      ]),
      offered: new Map(),
      agentsGone: new Set(),
      markedGone: new Set(),
      maintenance: new Map(),
      strays: [],
    },
    members: new Map(Object.entries(views)),
    archive: null,
    expiredRevision: null,
    revisions: [],
    upToDateAgesMs: new Map(),
    recovery: NO_RESULTS,
  };
  return {
    atMs: 1,
    uninstalled: false,
    record: ours,
    endpointView: null,
    storeProblem: null,
    pace: { busyMs: 0, ageMs: 0 },
    observation,
    decision: ours === null ? null : decide(CONFIG.spec, ours, observation),
    archive: null,
    comparison: null,
    uncompactedMs: 0,
    blocked: [],
    mesos: {
      subscribed: true,
      frameworkId: 'framework-1',
      master: { id: 'm', address: { ip: 'fd00::1', port: 5050 } },
      problem: null,
      suppressed: true,
      offersHeld: 0,
    },
    offers: { summaries: [], explanations: [] },
    story: [],
    counters: {
      passes: 0,
      passFailures: 0,
      passMsSum: 0,
      recordSaves: 0,
      subscriptions: 0,
      offersReceived: 0,
      offersDeclined: 0,
      offersRejected: {},
      operationsFailed: 0,
      launches: 0,
      taskUpdates: {},
      tasksFailed: 0,
      orders: {},
      quorumLosses: 0,
      intentsClosed: 0,
    },
  };
}
const all = Object.fromEntries(seats.map((one, at) => [one.id, view(statusOf(one, at))]));
const published = (given: SchedulerSnapshot) => publishedViewSchema.parse(publishedViewOf(given, CONFIG, BY));

describe('the published view', () => {
  it('warns of each supervisor before 0.9, and says how to update it', () => {
    const views = seats.map((one, at) => [one.id, view({ ...statusOf(one, at), build: `0.${8 + at}.0+1a` })]);
    const { warnings } = published(snapshot(record({ seats: [...seats] }), Object.fromEntries(views)));

    expect(warnings.filter(({ code }) => code === 'older-supervisor')).toMatchObject([
      { slot: 'etcd-0', message: expect.stringMatching(/is 0\.8\.0\+1a.*update start/) },
    ]);
  });

  it.for([
    ['moved', null],
    ['maintenance', null],
    ['data', 'why'],
  ] as const)('gives a member that is replaced because of "%s" the problem %s', ([cause, problem]) => {
    const leaving = seats.map((one, at) => (at === 0 ? { ...one, lost: { cause, message: 'why' } } : one));
    expect(published(snapshot({ ...formed, seats: leaving }, all)).members[0]?.problem).toBe(problem);
  });

  it('shows no update while a slot only waits for its new member', () => {
    const { artifact, etcd, resources } = CONFIG.spec;
    const left = seats.slice(1).map((one) => ({ ...one, resources, pinned: { artifact, etcd } }));
    const { plans } = published(snapshot({ ...formed, seats: left }, all));
    expect(plans.find(({ name }) => name === 'update')?.status).toBe('COMPLETE');
  });

  it('has every slot, and no endpoints, before there are members', () => {
    const { members: shown, endpoints, cluster, mesos } = published(snapshot(null));
    expect(shown).toEqual([]);
    expect(endpoints).toEqual({ client: [], peer: [] });
    expect(cluster).toBeNull();
    expect(mesos.master).toBe('http://[fd00::1]:5050');
    expect(published(snapshot(record())).members.map(({ slot, seat: id }) => [slot, id])).toEqual([
      ['etcd-0', null],
      ['etcd-1', null],
      ['etcd-2', null],
    ]);
  });

  it.each(['preparing', 'go'] as const)('has no endpoints in phase %s', (phase) => {
    const forming = { ...formed, epoch: { ...formed.epoch, phase } };
    expect(published(snapshot(forming, all)).endpoints).toEqual({ client: [], peer: [] });
  });

  it('warns that the state cannot be stored, even if all members are healthy', () => {
    const storeProblem = 'no space left in the state directory /state';
    const [warning] = published({ ...snapshot(formed, all), storeProblem }).warnings;
    expect(warning).toEqual({
      code: 'state-not-stored',
      message: `the scheduler cannot store its state, so all changes and repairs are suspended: ${storeProblem}`,
    });
  });

  it.each([
    ['state-not-stored', { storeProblem: 'read-only' }],
    [
      'decision-refused',
      {
        blocked: [{ code: 'decision-refused', slot: null, message: 'S1' }],
        pace: { busyMs: 60_000, ageMs: 0 },
      },
    ],
    ['scheduler-stuck', { pace: { busyMs: 10_000, ageMs: 0 } }],
    ['scheduler-stuck', { pace: { busyMs: 0, ageMs: 90_000 } }],
  ] as const)('calls nothing healthy with %s, and keeps the endpoints', async (code, trouble) => {
    const before = published({ ...snapshot(formed, all), pace: { busyMs: 9_000, ageMs: 69_000 } });
    expect(before.health.healthyVoters).toBeGreaterThan(1);
    const view = published({ ...snapshot(formed, all), ...trouble });
    expect(view.health).toMatchObject({ state: 'unknown', healthyVoters: 0, leader: null });
    expect(view.members.filter(({ healthy }) => healthy)).toEqual([]);
    expect(view.endpoints).toEqual(before.endpoints);
    const text = renderStatus(view, (plain) => plain);
    expect(text).not.toContain('healthy');
    expect(text).toMatch(new RegExp(`^  -  ${code}: [^]*^next:`, 'm'));
    const metrics = await createMetrics().render(view);
    expect(metrics).toMatch(/^etcd_mesos_cluster_spare_voters -2$/m);
    expect(metrics.match(/(?<=code=")(state-not-stored|decision-refused|scheduler-stuck)/g)).toEqual([code]);
  });

  it('has voters as endpoints, not learners', () => {
    const { endpoints, members: shown } = published(snapshot(formed, all));
    expect(endpoints.client).toEqual(['http://10.0.0.1:31001', 'http://10.0.0.2:31001']);
    expect(shown.map(({ role, leader, healthy, memberId }) => [role, leader, healthy, memberId])).toEqual([
      ['voter', false, true, 'a0'],
      ['voter', true, true, 'a1'],
      ['learner', false, false, 'a2'],
    ]);
    expect(shown[0]).toMatchObject({ mesosState: 'TASK_RUNNING', revision: '18446744073709551615' });
  });

  it('warns about defects of the running etcd, even if its supervisor does not know them', () => {
    const shown = published(snapshot(formed, all));
    expect(shown.members[0]?.warnings.join('\n')).toContain('20340');
    const serious = shown.warnings.filter(({ code }) => code === 'etcd-defect');
    expect(serious).toEqual([
      {
        code: 'etcd-defect',
        message: expect.stringMatching(/^etcd-0, etcd-1, etcd-2: etcd 3\.6\.1 .*use 3\.6\.4/),
      },
    ]);
  });

  it('keeps the endpoint of an unresponsive voter, but reports the voter as unhealthy', () => {
    const away = { ...all, s0: view(statusOf(seats[0] as Seat, 0), { failingMs: 4_000, ageMs: 4_500 }) };
    const { endpoints, members: shown } = published(snapshot(formed, away));
    expect(endpoints.client).toHaveLength(2);
    expect(shown[0]).toMatchObject({
      healthy: false,
      role: 'voter',
      problem: 'its supervisor has not responded for 4 s',
    });
  });

  it('falls back to one member’s member list without a quorum, and then to the cluster record', () => {
    const local = Object.fromEntries(seats.map((one, at) => [one.id, view(statusOf(one, at, false))]));
    expect(published(snapshot(formed, local)).endpoints.client).toHaveLength(2);
    const data = { epoch: 1, attempt: 1, started: true, memberId: 'a0', floor: null };
    const known = { ...formed, seats: seats.map((one, at) => (at === 0 ? { ...one, data } : one)) };
    expect(published(snapshot(known)).endpoints.client).toEqual(['http://10.0.0.1:31001']);
  });

  it('lists a joining member without a member list only if no other member is left', () => {
    const data = { epoch: 1, attempt: 1, started: true, memberId: 'a0', floor: null };
    const known = seats.slice(0, 2).map((one) => ({ ...one, data }));
    const add = { seat: 's1', peerUrl: 'http://10.0.0.2:31000', memberId: 'a0' };
    const intent = {
      id: 'i',
      slot: 'etcd-1',
      reason: 'r',
      openedAtMs: 0,
      committed: true,
      remove: null,
      add,
    };
    const urlsOf = (left: Seat[]) => published(snapshot({ ...formed, seats: left, intent })).endpoints.client;
    expect(urlsOf(known)).toEqual(['http://10.0.0.1:31001']);
    expect(urlsOf(known.slice(1))).toEqual(['http://10.0.0.2:31001']);
  });

  it('reports members as healthy if they confirm a quorum, even if their status is hidden', () => {
    const data = { epoch: 1, attempt: 1, started: true, memberId: 'a0', floor: null };
    const known = {
      ...formed,
      seats: seats.map((one, at) => ({ ...one, data: { ...data, memberId: `a${at}` } })),
    };
    const silent = seats.map((one, at) => ({
      ...statusOf(one, at),
      probe: null,
      needsUser: { quorum: at > 0 },
    }));
    const views = Object.fromEntries(silent.map((one) => [one.seat, view(one)]));
    const { endpoints, members: shown } = published(snapshot(known, views));
    expect(endpoints.client).toHaveLength(3);
    expect(shown.map(({ healthy, role, memberId, problem }) => [healthy, role, memberId, problem])).toEqual([
      [false, 'none', 'a0', null],
      [true, 'none', 'a1', null],
      [true, 'none', 'a2', null],
    ]);
  });

  it.each([
    [{ remove: { memberId: 'gone', seat: null } }, 'adding a learner'],
    [{ remove: { memberId: 'a0', seat: null } }, 'removing the old member'],
    [{ add: { seat: 's2', peerUrl: peerUrlOf(seats[2] as Seat), memberId: null } }, 'promoting the learner'],
  ])('shows the step of a membership change', (changes, step) => {
    const add = { seat: 's9', peerUrl: 'http://10.0.0.9:31000', memberId: null };
    const intent = {
      id: 'i',
      slot: 'etcd-0',
      reason: 'r',
      openedAtMs: 0,
      committed: true,
      remove: null,
      add,
      ...changes,
    };
    expect(published(snapshot({ ...formed, intent }, all)).intent).toEqual({
      slot: 'etcd-0',
      reason: 'r',
      step,
    });
  });
});

describe('the health of a member', () => {
  const voters = members.map((member) => ({ ...member, isLearner: false }));
  const lists = { isLearner: false, confirmedMembers: voters, localMembers: voters };
  /** Builds three serving voters. `changes` overrides fields in each voter's etcd status. */
  const views = (changes: Partial<Probe> = {}): Readonly<Record<string, MemberView>> =>
    Object.fromEntries(
      seats.map((one, at) => [
        one.id,
        view({ ...statusOf(one, at), probe: probe({ ...lists, memberId: `a${at}`, ...changes }) }),
      ]),
    );
  const defragmented = disruption({ kind: 'defragment', seat: 's0', task: 'etcd-0__one' });

  it.each([
    ['all serve', formed, views(), 3],
    [
      'etcd reports that a member is corrupt',
      formed,
      views({ alarms: [{ memberId: 'a0', alarm: 'CORRUPT' }] }),
      2,
    ],
    ['a member is being defragmented', { ...formed, disruption: defragmented }, views(), 2],
  ])('is the same in header, table, JSON and metrics when %s', async (_, ours, reported, healthy) => {
    const shown = published(snapshot(ours, reported));
    const text = renderStatus(shown, plain);
    expect(text).toContain(`${healthy} of 3 voters healthy`);
    expect(text.match(/^etcd-\d .* healthy$/gm)).toHaveLength(healthy);
    expect(shown.health.healthyVoters).toBe(healthy);
    expect(shown.members.map((member) => member.healthy)).toEqual([healthy === 3, true, true]);
    const metrics = await createMetrics().render(shown);
    expect(metrics).toContain(`etcd_mesos_cluster_healthy_voters ${healthy}\n`);
    expect(metrics.match(/^etcd_mesos_member_up\{.*\} 1$/gm)).toHaveLength(healthy);
  });
});

describe('the published view of a recovery', () => {
  const running: ClusterRecord = { ...formed, recovery: RECOVERY };
  const recovered: ClusterRecord = {
    ...formed,
    epoch: { ...formed.epoch, number: 2 },
    seats: seats.map((one, at) => ({
      ...one,
      data: { epoch: at === 1 ? 1 : 2, attempt: 1, started: true, memberId: `b${at}`, floor: null },
    })),
    recoveries: [{ ...RECOVERY_REPORT, state: 'starting' }],
    oldDisks: [{ seat: seat({ id: 'old' }), recovery: RECOVERY.id, sinceMs: 1, state: 'kept' }],
  };

  it('shows the steps and the progress of the jobs in the recovery plan', () => {
    const progress = { step: 'downloading', doneBytes: 1024, totalBytes: 4096 };
    const job = { id: 'j', state: 'running', progress, problem: null, result: null } as const;
    const views = { s1: view(status({ recovery: { ...NO_RECOVERY_WORK, job } })) };
    const { plans } = published({ ...snapshot(null, views), record: running });
    expect(plans.find(({ name }) => name === 'recovery')?.phases.flatMap(({ steps }) => steps)).toMatchObject(
      [
        { name: 'read-logs', status: 'COMPLETE' },
        { name: 'build', status: 'COMPLETE' },
        { status: 'STARTED', message: expect.stringContaining('etcd-1: downloading, 1.0 KiB of 4.0 KiB') },
        { name: 'write-drafts', status: 'PENDING' },
        { name: 'start', status: 'PENDING' },
      ],
    );
  });

  it('lists only members of the new epoch as endpoints, and no key names', () => {
    const shown = publishedViewOf({ ...snapshot(null), record: recovered }, CONFIG, BY);
    expect(shown.endpoints.client.map((url) => new URL(url).hostname)).toEqual(['10.0.0.1', '10.0.0.3']);
    expect(JSON.stringify(shown)).not.toContain('/secret');
  });

  it('has the cluster IDs from before a move and a recovery, but a rehearsal lacks the real cluster’s', () => {
    const result = RECOVERY_REPORT.result ?? expect.unreachable();
    const file = { ...result.file, clusterOrigin: { movedFrom: 'a1' } };
    const restored = {
      ...RECOVERY_REPORT,
      by: '--bootstrap=restore',
      oldEpoch: { number: 1, clusterId: 'a2' },
    };
    const idsOf = (report: typeof RECOVERY_REPORT, isRehearsal: boolean): readonly string[] | undefined => {
      const epoch = { ...recovered.epoch, source: { kind: 'adopted' } } as const;
      const record = { ...recovered, epoch, recoveries: [report] };
      return publishedViewOf({ ...snapshot(null), record }, { ...CONFIG, isRehearsal }, BY).earlierClusterIds;
    };

    expect(idsOf({ ...restored, result: { ...result, file } }, false)).toEqual(['a1', 'a2']);
    expect(idsOf(restored, true)).toBeUndefined();
  });

  it('warns about a possible loss for three days, and about a kept disk until it is discarded', () => {
    const codesAfter = (days: number): readonly string[] => {
      const atMs = RECOVERY_REPORT.decidedAtMs + days * 86_400_000;
      return published({ ...snapshot(null), record: recovered, atMs }).warnings.map(({ code }) => code);
    };
    expect(codesAfter(2)).toContain('loss-possible');
    expect(codesAfter(3.1)).not.toContain('loss-possible');
    expect(codesAfter(3.1)).toContain('old-disk-kept');
  });

  it('lists and warns about the old data of a running member', () => {
    const shown = published({ ...snapshot(null), record: { ...formed, keptOldData: ['s1', 'released'] } });
    expect(shown.recovery.keptOldData).toMatchObject([{ seat: 's1', slot: 'etcd-1' }]);
    expect(shown.warnings).toContainEqual({
      code: 'old-disk-kept',
      message: expect.stringContaining('recovery discard s1'),
      parts: expect.arrayContaining([{ command: 'recovery discard', values: ['s1'] }]),
    });
  });

  it('calls an old disk by the slot that wrote it, after another slot has taken over the volume', () => {
    const [writer] = RECOVERY_REPORT.members.filter(({ slot }) => slot === 'etcd-1');
    const origin = { epoch: RECOVERY_REPORT.oldEpoch?.number ?? 0, clusterId: 'c' };
    const oldData = [{ origin, last: null, containedIn: null, discardedBy: null }];
    const heir = seat({ id: writer?.seat ?? '', slot: 'etcd-2', volumeId: 'v', oldData });
    const ours = { ...formed, seats: [heir], keptOldData: [heir.id], recoveries: [RECOVERY_REPORT] };
    const { recovery, warnings } = published({ ...snapshot(null), record: ours });
    expect(warnings.find(({ code }) => code === 'old-disk-kept')?.message).toMatch(
      /^the old data of etcd-1 /,
    );
    expect(renderRecoveries({ ...recovery, reports: [] }, plain)).toMatch(
      /etcd-1 +seat .*in use by etcd-2;.*volume: v\s+directory: epoch-1\n/s,
    );
  });

  it('shows the address at which a master with TLS is reached', () => {
    const known = snapshot(null);
    const masterUrl = 'https://master.example:5050';
    expect(published({ ...known, mesos: { ...known.mesos, masterUrl } }).mesos.master).toBe(masterUrl);
  });

  it('logs each event once', () => {
    const history = [formed, running, running, recovered, recovered];
    const lines = history.flatMap((after, at) => recordChanges(history[at - 1] ?? after, after));
    expect(lines.map(({ text }) => text)).toEqual([
      'the recovery from a lost quorum has begun',
      'launch the other members and copy the database',
      'starting epoch 2 with etcd-0, etcd-2',
      'the member’s old volume on agent-1 is reachable again',
    ]);
  });
});
