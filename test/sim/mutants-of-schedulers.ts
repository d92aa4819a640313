import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in how a scheduler observes, stores the record and acts. */
export const SCHEDULER_MUTANTS: readonly Mutant[] = [
  {
    name: 'leader-means-healthy',
    about: 'a member counts as healthy if it names a leader, even though it completes no read',
    replace: {
      'src/framework/observe.ts': {
        observe: (original) => (input) => {
          const members = [...input.members].map(([seat, { serving: _, ...view }]) => [seat, view] as const);
          return original({ ...input, members: new Map(members) });
        },
      },
    },
  },
  {
    name: 'healthy-without-store',
    about: 'while the record cannot be stored, the health of the last finished pass is published (E6)',
    scenario: 'store-fails',
    replace: { 'src/framework/view/warnings.ts': { stallWarnings: () => () => [] } },
  },
  {
    name: 'hanging-pass-unnoticed',
    about: 'a store that hangs is noticed only once the last observation is very old (E6)',
    scenario: 'store-fails',
    replace: {
      'src/framework/view/warnings.ts': {
        stallWarnings: (original) => (snapshot) =>
          original({ ...snapshot, pace: { ...snapshot.pace, busyMs: 0 } }),
      },
    },
  },
  {
    name: 'slow-launch-killed',
    about: 'during an outage, a task is killed for its silence although it is within --launch-timeout',
    scenario: 'disasters',
    disaster: 'false-vouching',
    replace: {
      'src/reconcile/recovery/recover.ts': {
        recover: (original) => (pass, membership) => {
          const { spec } = pass;
          original(Object.assign(pass, { spec: { ...spec, launchTimeoutMs: 0 } }), membership);
          Object.assign(pass, { spec });
        },
      },
    },
  },
  {
    name: 'act-before-persisting',
    about: 'orders are sent before the record that explains them is stored',
    replace: {
      'src/framework/record-keeper.ts': {
        createRecordKeeper: (original) => (store, clock) => {
          const keeper = original(store, clock);
          let newest: ClusterRecord | null = null;
          let saving: Promise<unknown> = Promise.resolve();
          return {
            get current() {
              return newest ?? keeper.current;
            },
            get saves() {
              return keeper.saves;
            },
            open: keeper.open,
            keep: async (next) => {
              newest = next;
              saving = saving
                .then(async () => await clock.sleep(100))
                .then(async () => await keeper.keep(next))
                .catch(() => {});
              return 'unchanged';
            },
          };
        },
      },
    },
  },
  {
    name: 'go-not-stored',
    about: 'the founding members are started while the stored record still says that they are being prepared',
    replace: {
      'src/protocol/record/stored-record.ts': {
        serializeRecord: (original) => (record) => {
          const { epoch } = record;
          if (epoch.phase !== 'go') return original(record);
          return original({ ...record, epoch: { ...epoch, phase: 'preparing', members: [] } });
        },
      },
    },
  },
  {
    name: 'bootstrap-over-running-cluster',
    about: 'a scheduler without a record bootstraps a new cluster even if the master reports an existing one',
    fault: 'record lost',
    replace: {
      'src/framework/adoption/first-start.ts': {
        firstStart: (original) => (input, signal) =>
          original({ ...input, config: { ...input.config, bootstrap: 'new' } }, signal),
      },
    },
  },
  {
    name: 'never-suppressed',
    about: 'offers are not suppressed when none is needed',
    replace: {
      'src/framework/mesos/offer-interest.ts': {
        nextInterest: (original) => (before, input) => {
          const next = original(before, input);
          const calls = next.calls.filter(({ type }) => type !== 'SUPPRESS');
          return { ...next, calls, state: { ...next.state, suppressed: false } };
        },
      },
    },
  },
  {
    name: 'assumed-end-trusted',
    about: 'a task is treated as terminated although the master only presumes that it is gone',
    replace: {
      'src/framework/mesos/task-states.ts': {
        rowOf: (original) => (state, source, reason) => {
          const row = original(state, source, reason);
          const isUnconfirmed = row?.standing === 'asserted' || row?.standing === 'unreachable';
          return isUnconfirmed ? { ...row, standing: 'ended' } : row;
        },
      },
    },
  },
  {
    name: 'timer-on-wall-clock',
    about: 'the time for which a member is unreachable is measured with the wall clock',
    fault: 'clock jump while an agent is unreachable',
    replace: {
      'src/framework/observe.ts': {
        observe: (original) => {
          let beforeMs = 0;
          return (input) => {
            const elapsedMs = input.elapsedMs === null ? 0 : Math.max(0, input.wallMs - beforeMs);
            beforeMs = input.wallMs;
            return { ...original(input), elapsedMs };
          };
        },
      },
    },
  },
];
