import { expect, test } from 'vitest';
import { command, messageFields, option, sentences } from '../../src/base/message.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { RecoveryReport } from '../../src/protocol/record/recovery.ts';
import type { RecoveryOutlook } from '../../src/protocol/recovery/outlook.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { apiOf, GENERATED } from '../framework/api/api-fixture.ts';
import { OUTLOOK, RECOVERY_REPORT, viewWith } from '../framework/sample-recovery.ts';
import { sampleArchive, sampleMember, sampleView } from '../framework/sample-view.ts';
import { expectOneScreen } from './one-screen.ts';
import { runCli } from './run-cli.ts';

/* The commands of an ordinary day and of an outage, with the sentences of a real scheduler. */

const ACCEPTED = 'the request is accepted';
const STEP = 'a step of the scheduler';

const HEALTHY = sampleView({
  archive: sampleArchive(),
  warnings: [{ code: 'backups-on-own-disk', message: 'the backups are on the scheduler’s own disk' }],
});

const AWAY = sentences`unless the member on node-0.example comes back, it will be replaced in 4m53s. To skip the wait, run ${command('member replace', 'etcd-0')}`;
const DEAD_HOST: PublishedView = {
  ...HEALTHY,
  health: { ...HEALTHY.health, state: 'degraded', healthyVoters: 2 },
  members: [
    sampleMember(0, {
      leader: false,
      healthy: false,
      mesosState: 'TASK_UNREACHABLE',
      revision: null,
      problem: 'its supervisor has not responded for 6 s',
    }),
    sampleMember(1, { leader: true }),
    sampleMember(2),
  ],
  blocked: [{ code: 'member-away', slot: 'etcd-0', ...messageFields(AWAY) }],
};

const NO_SPACE = sentences`etcd refuses writes: 89 % of the quota is in use, and no more space can be freed automatically. Delete keys (kubectl cannot delete a namespace now), then run \`${command('defragment')}\`. Or set ${option('--quota-backend-bytes', '3221225472')} and ${option('--disk', '9728')}`;
const FULL: PublishedView = {
  ...HEALTHY,
  members: [0, 1, 2].map((index) => sampleMember(index, { alarms: [{ memberId: 'a', alarm: 'NOSPACE' }] })),
  blocked: [{ code: 'no-space', slot: 'etcd-0', ...messageFields(NO_SPACE) }],
  space: { defragment: null, relief: { sinceMs: 0, stage: 'fruitless', compactTo: null }, disarm: null },
  recovery: viewWith({ whyNeverAutomatic: 'there is no --power-check-command' }).recovery,
};

const DISK = 'the disk of etcd-0 on node-0.example';
const ARCHIVE = 'the archive up to revision 1000001535';
const LOSS = { loss: { kind: 'possible', boundMs: 7420 }, estimateMs: 2202 } as const;
const outlook: RecoveryOutlook = {
  ...OUTLOOK,
  message: 'the quorum may still return; waiting for etcd-1 on node-1.example and etcd-2 on node-2.example',
  archiveRead: true,
  members: [0, 1, 2].map((index) => ({
    slot: `etcd-${index}`,
    hostname: `node-${index}.example`,
    agentId: `S${index}`,
    fate: index === 0 ? 'present' : 'unreachable',
    evidence:
      index === 0
        ? 'etcd is running without a leader'
        : 'Mesos reports TASK_UNREACHABLE, but the member may still be running',
  })),
  choices: [
    { source: 'all', keeps: `${DISK}, plus ${ARCHIVE}`, ...LOSS },
    { source: 'disks', keeps: DISK, ...LOSS },
    { source: 'archive', keeps: ARCHIVE, ...LOSS },
  ],
};
const LOST_QUORUM: PublishedView = {
  ...HEALTHY,
  health: { ...HEALTHY.health, state: 'quorum-lost', healthyVoters: 0, leader: null },
  recovery: viewWith({ outlook }).recovery,
};

const REPORT: RecoveryReport = { ...RECOVERY_REPORT, lateDisks: [] };
/** What any request leads to. */
const DONE: PublishedView = {
  ...viewWith({ last: { ...REPORT, tookMs: 1, loss: REPORT.result?.loss ?? null } }),
  story: Array.from({ length: 30 }, (_, at) => ({
    sequence: 10 + at,
    atMs: 0,
    slot: null,
    text: STEP,
    reason: 'its reason',
  })),
};

async function outputOf(words: string, view: PublishedView): Promise<string> {
  let isAccepted = false;
  const submit = () => {
    isAccepted = true;
    return Promise.resolve({ outcome: 'done', message: ACCEPTED, recovery: REPORT.id } as const);
  };
  const server = await startApiServer(
    () => apiOf(isAccepted ? DONE : view, { submit, reports: () => Promise.resolve([REPORT]) }),
    { listen: '127.0.0.1', port: 0 },
  );

  try {
    const { stdout, stderr } = await runCli(words.split(' '), {
      ETCD_MESOS_API_TOKEN: GENERATED.token.secret,
      ETCD_MESOS_SCHEDULER: `127.0.0.1:${server.port}`,
    });
    return stdout + stderr;
  } finally {
    await server.close();
  }
}

const VIEWS = {
  'a healthy cluster': HEALTHY,
  'a dead host': DEAD_HOST,
  'a lost quorum': LOST_QUORUM,
  'a full database': FULL,
};
const RECOVER = 'recover --host-off node-1.example --host-off node-2.example';

test.for<[string, keyof typeof VIEWS, RegExp]>([
  ['status', 'a healthy cluster', /^etcd is healthy.* status --warnings [^\n]*\n$/s],
  ['status', 'a dead host', /^etcd is degraded.* member replace etcd-0 .* plan show recovery [^\n]*\n$/s],
  ['status', 'a lost quorum', /^etcd: this scheduler sees no quorum.* recover --host-off node-1/s],
  [
    'status',
    'a full database',
    /^etcd is degraded: it refuses writes(?!.*in progress).*--disk 9728.* space /s,
  ],
  ['backup status', 'a healthy cluster', /^archive .*last test restore[^\n]*\n$/s],
  ['backup status', 'a lost quorum', /^archive /],
  [RECOVER, 'a lost quorum', /"all" keeps .* may\s+be\s+lost.*You confirm .*Recover now\?/s],
  ['recovery show', 'a healthy cluster', /^result +loss possible.*\n\nIf Kubernetes .* operators\.\n$/s],
  ['restore --into-cluster --to 17', 'a healthy cluster', /discards +every write .*Restore now\?/s],
])('%s fits one screen for %s', async ([words, scene, expected]) => {
  const output = await outputOf(words, VIEWS[scene]);

  expect(output).toMatch(expected);
  expectOneScreen(output);
});

test.for<[string, keyof typeof VIEWS, RegExp]>([
  [`${RECOVER} --yes`, 'a lost quorum', /serving clients again\n\nresult (?!.*\nbegan ).* operators\.\n$/s],
  ['restore --into-cluster --to 17 --yes', 'a healthy cluster', /serving clients again\n\nresult /],
  ['scale 3 --wait', 'a dead host', /^the request is accepted\nthe cluster has 3 members\n$/],
])('what follows the approval of %s fits one screen for %s', async ([words, scene, expected]) => {
  const output = await outputOf(words, VIEWS[scene]);

  expect(output).toMatch(expected);
  expectOneScreen(output.slice(output.indexOf(ACCEPTED)));
  expect(await outputOf(`${words} --verbose`, VIEWS[scene])).toContain(STEP);
});
