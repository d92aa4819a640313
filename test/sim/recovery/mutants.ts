import type { Mutant } from '../mutant.ts';

/** The loss limit is a second safeguard against recovering beside members that may be running. */
const NO_LOSS_LIMIT = { 'src/reconcile/recovery/write-loss.ts': { excessOf: () => () => null } };

/** Bugs in the recovery from a lost quorum. */
export const RECOVERY_MUTANTS: readonly Mutant[] = [
  {
    name: 'recover-beside-live-majority',
    about: 'a new epoch begins although the old members still respond at their addresses',
    scenario: 'orphans-serve',
    replace: {
      ...NO_LOSS_LIMIT,
      'src/reconcile/recovery/lost-quorum.ts': { whoMayStillRun: () => () => null },
    },
  },
  {
    name: 'recover-after-assumed-end',
    about: 'a recovery treats a member as stopped because Mesos says that its task or agent is gone',
    scenario: 'agents-wiped',
    replace: {
      ...NO_LOSS_LIMIT,
      'src/reconcile/recovery/fates.ts': {
        hasEnded:
          () =>
          (_pass, { taskEnd, lost }) =>
            taskEnd !== null || lost?.cause === 'agent-gone',
      },
    },
  },
  {
    name: 'recover-without-vouching',
    about:
      'an unreachable host counts as switched off after the timeout, although nobody has vouched for that',
    scenario: 'partition-heals',
    replace: {
      ...NO_LOSS_LIMIT,
      'src/reconcile/recovery/fates.ts': {
        voucherOf: (original) => (pass, seat) =>
          seat.absentMs >= pass.spec.recovery.reseedTimeoutMs
            ? 'the timeout has passed'
            : original(pass, seat),
      },
    },
  },
  {
    name: 'seatless-voters-ignored',
    about: 'a new epoch begins beside voters that were added by hand, because they have no seat (E8)',
    scenario: 'foreign-voters-cut-off',
    replace: { 'src/reconcile/cluster/voters.ts': { seatlessVotersOf: () => () => [] } },
  },
  {
    name: 'advice-refused',
    about: 'status advises a recovery without --host-off, which the scheduler refuses',
    scenario: 'nobody-vouches',
    replace: {
      'src/assessment/outage-status.ts': {
        nextStepOf: (original) => (view, outlook) => original(view, { ...outlook, members: [] }),
      },
    },
  },
  {
    name: 'advice-in-vain',
    about: 'status advises waiting while only an operator can stop the etcd that holds up the recovery',
    scenario: 'orphans-serve',
    replace: {
      'src/assessment/outage-status.ts': {
        nextStepOf: (original) => (view, outlook) =>
          original(view, {
            ...outlook,
            members: outlook.members.map(({ isOrphan: _, ...member }) => member),
          }),
      },
    },
  },
  {
    name: 'impossible-untrue',
    about: 'status says that there is nothing to recover from, although a member has its disk',
    scenario: 'approval-required',
    replace: { 'src/reconcile/recovery/write-loss.ts': { choicesOf: () => () => [] } },
  },
  {
    name: 'silence-ends-bound',
    about: 'the loss bound assumes that hosts stopped when they fell silent (E1)',
    scenario: 'partition-fenced',
    replace: {
      'src/reconcile/recovery/stops.ts': {
        stoppedAtMsOf: () => (pass) => pass.record.outage?.servedUntilMs ?? null,
      },
    },
  },
  {
    name: 'false-bound-kept',
    about: 'a report keeps its loss bound although an old member has disproved it (E1)',
    scenario: 'false-host-off',
    replace: { 'src/reconcile/recovery/late-disks.ts': { lastQuorumAtMs: () => () => null } },
  },
  {
    name: 'confirmed-without-witness',
    about: 'a confirmation counts at once although the scheduler may merely be blind (H15)',
    scenario: 'blind-scheduler',
    replace: {
      'src/reconcile/recovery/witness.ts': { leaderlessMsOf: () => () => Number.POSITIVE_INFINITY },
    },
  },
  {
    name: 'election-is-witness',
    about: 'a survivor is a witness from the moment in which it loses its leader (H15)',
    scenario: 'confirmed-at-once',
    replace: {
      'src/reconcile/recovery/witness.ts': {
        leaderlessMsOf: (original) => (pass, fates) =>
          original(pass, fates) === null ? null : Number.POSITIVE_INFINITY,
      },
    },
  },
  {
    name: 'dead-host-gets-seat',
    about: 'a member is placed on a host that was confirmed as off, because Mesos still offers it (H15)',
    scenario: 'confirmed-at-once',
    replace: { 'src/reconcile/recovery/dead-agents.ts': { deadAgentsOf: () => () => [] } },
  },
  {
    name: 'fenced-beyond-limit',
    about: 'the fence command runs however much the recovery would lose afterwards (E2)',
    scenario: 'partition-not-fenced',
    replace: NO_LOSS_LIMIT,
  },
  {
    name: 'shorter-log-chosen',
    about: 'a recovery starts from the least advanced disk',
    scenario: 'uneven-survivors',
    replace: {
      'src/reconcile/recovery/sources.ts': {
        rankedDisks: (original) => (members) => original(members).toReversed(),
      },
    },
  },
  {
    name: 'hashes-not-compared',
    about: 'the founders of a new epoch start although their data files differ',
    scenario: 'corrupt-transfer',
    replace: {
      'src/protocol/recovery/download.ts': {
        downloadDataFile: () =>
          async function* ({ members }, file, signal) {
            yield* members.dataFile(file.from, file, signal);
          },
      },
      'src/member/recovery/data-file.ts': { verifyDataFile: () => async () => {} },
    },
  },
  {
    name: 'token-reused',
    about: 'a new epoch has the cluster token of the previous one',
    scenario: 'disks-lost',
    replace: { 'src/reconcile/cluster/formation.ts': { tokenOf: () => (cluster) => cluster } },
  },
  {
    name: 'founder-prepared-again',
    about: 'the founders of a stored epoch are prepared again until they serve',
    scenario: 'disks-lost',
    replace: {
      'src/reconcile/recovery/finish.ts': {
        finishRecovery: (original) => (pass, membership) => {
          original(pass, membership);
          const { number: epoch, attempt, token } = pass.record.epoch;
          if (pass.record.recoveries.at(-1)?.state !== 'starting') return;
          for (const seat of pass.record.seats) {
            if (pass.seen.members.get(seat.id)?.status?.identity?.token !== token) continue;
            const body = { kind: 'prepare', args: { token } } as const;
            pass.actions.push({ kind: 'order', seat, body, epoch, attempt, reason: 'again' });
          }
        },
      },
      'src/member/member-decisions.ts': {
        workFor: (original) => (view, order) =>
          original(order.kind === 'prepare' && order.epoch > 1 ? { ...view, identity: null } : view, order),
      },
    },
  },
  {
    name: 'old-data-deleted-early',
    about: 'the data that a recovery started from is deleted as soon as one member serves',
    scenario: 'no-spare-hosts',
    replace: {
      'src/reconcile/recovery/finish.ts': {
        finishRecovery: (original) => (pass, membership) => {
          const { size } = pass.record;
          pass.record.size = 1;
          original(pass, membership);
          pass.record.size = size;
        },
      },
    },
  },
  {
    name: 'revision-not-raised',
    about: 'a new epoch that lacks some writes hands out their revisions again',
    scenario: 'partition-fenced',
    replace: {
      'src/backup/recovery/build.ts': {
        buildDataFile: (original) => (job, ports) => original({ ...job, raiseAbove: null }, ports),
      },
      'src/reconcile/recovery/new-data.ts': { isRaisedEnough: () => () => true },
    },
  },
  {
    name: 'spliced-beyond-a-fork',
    about: 'archived revisions are appended to a log that ends with other writes than the archive has',
    scenario: 'forked-log',
    replace: {
      'src/backup/recovery/overlap.ts': { shareOf: () => () => Promise.resolve('all') },
      'src/backup/recovery/disk-source.ts': {
        withLog: (original) => (extent, history, ports) =>
          original(extent, Object.assign(history, { compareHash: async () => null }), ports),
      },
    },
  },
  {
    name: 'no-brake',
    about: 'the scheduler starts one epoch after another without asking',
    scenario: 'second-disaster',
    replace: { 'src/reconcile/recovery/policy.ts': { brakeOf: () => () => null } },
  },
  {
    name: 'pause-ignored',
    about: 'a new epoch begins while the recovery plan is paused',
    scenario: 'recovery-paused',
    replace: {
      'src/reconcile/recovery/recover.ts': {
        recover: (original) => (pass, membership) => {
          const paused = pass.record.plans.paused.splice(0);
          original(pass, membership);
          pass.record.plans.paused.push(...paused);
        },
      },
    },
  },
  {
    name: 'authentication-dropped',
    about: 'a cluster with authentication is recovered from data without it, and nobody is asked',
    scenario: 'authentication-not-archived',
    replace: {
      'src/reconcile/recovery/situation.ts': { dropsAuthentication: () => () => false },
    },
  },
];
