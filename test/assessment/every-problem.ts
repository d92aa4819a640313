import { PROBLEMS, type ProblemCode } from '../../src/assessment/problems.ts';
import type { PageData } from '../../src/framework/page/page-data.ts';
import type { PublishedMember, PublishedPlan } from '../../src/protocol/api/view.ts';
import { provenPage, sampleDrill } from '../framework/page/sample-page.ts';
import { sampleArchive, sampleMember } from '../framework/sample-view.ts';

const { view: PROVEN } = provenPage();
const archive = (changes: Parameters<typeof sampleArchive>[0]) =>
  provenPage({ archive: sampleArchive(changes) });
const member = (changes: Partial<PublishedMember>) =>
  provenPage({ members: PROVEN.members.with(1, sampleMember(1, changes)) });
const degraded = (healthyVoters: number) =>
  provenPage({ health: { ...PROVEN.health, state: 'degraded', healthyVoters } });
const update = (status: PublishedPlan['status']) =>
  provenPage({ plans: [{ name: 'update', status, strategy: 'serial', phases: [], errors: [] }] });

/** The problems that no scheduler reports by their code, each with its cause. */
const CAUSED: Partial<Record<ProblemCode, PageData>> = {
  'archive-copy-unproven': archive({
    copy: {
      place: '/copy',
      state: 'starting',
      problem: null,
      copiedRevision: '0',
      lagMs: 0,
      lastVerification: null,
      nextTestAtMs: null,
      testObstacle: null,
    },
  }),
  'archive-unfenced': archive({ storage: { format: 3, canFence: false } }),
  'archive-unproven': archive({ lastSurvey: null }),
  'archive-upkeep-fails': archive({ problem: 'cannot prune' }),
  'drill-failed': provenPage({}, [sampleDrill(), sampleDrill({ outcome: 'failed' })]),
  'drill-unproven': provenPage({}, []),
  'etcd-alarm': member({ alarms: [{ memberId: '1', alarm: 'NOSPACE' }] }),
  'etcd-defects': member({ warnings: ['a bug'] }),
  'member-unhealthy': member({ problem: 'it is silent' }),
  'mesos-unreachable': provenPage({ mesos: { ...PROVEN.mesos, subscribed: false } }),
  'plan-stopped': update('ERROR'),
  'quorum-unconfirmed': degraded(1),
  'restore-unproven': archive({ lastVerification: null }),
  'single-member': provenPage({ size: 1, health: { ...PROVEN.health, voters: 1, healthyVoters: 1 } }),
  uninstalling: provenPage({ uninstall: { confirmed: true, done: false, skipped: [] } }),
  'update-pending': update('WAITING'),
  'voters-missing': degraded(2),
};

const VERDICTS = { grave: 'no', warning: 'not-fully', unproven: 'not-proven', notice: 'yes' };

/** For each row of the table, a cluster that has only this problem, and what the manual promises to say of its data. */
export const EVERY_PROBLEM = Object.values(PROBLEMS).flatMap((rows) =>
  Object.entries(rows).map(([code, { level, bearsOn }]) => ({
    code,
    data: CAUSED[code as ProblemCode] ?? provenPage({ warnings: [{ code, message: '' }] }),
    verdict: bearsOn === 'data' ? VERDICTS[level] : 'yes',
  })),
);
