import type { Mutant } from '../mutant.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'follower-compares-no-writes',
    about: 'a follower trusts every etcd whose numbers have not gone back (F2)',
    fault: 'restore behind a compaction',
    replace: { 'src/backup/follow/history-check.ts': { compareEvent: () => () => Promise.resolve('equal') } },
  },
  {
    name: 'follower-logs-unchecked',
    about: 'a follower continues its log although the last revision is compacted (F2)',
    fault: 'restore behind a compaction',
    replace: { 'src/backup/follow/checked-client.ts': { checkedClient: () => (client) => client } },
  },
  {
    name: 'follower-ignores-raft',
    about: 'a follower takes a restore for a compaction, although the Raft index has gone back (F2)',
    fault: 'restore of an old cluster',
    replace: {
      'src/backup/follow/history-check.ts': {
        findContradiction: (original) => (status, end) => original(status, { ...end, position: null }),
      },
    },
  },
  {
    name: 'follower-takes-lag-for-loss',
    about: 'a follower reads the status without a linearizable read (F2)',
    fault: 'members lag',
    replace: {
      'src/backup/follow/history-check.ts': {
        readCurrentStatus: () => (client, signal) => client.status(signal),
      },
    },
  },
  {
    name: 'follower-admits-any-full',
    about: 'a follower does not know the last writes of its own full backup (F2)',
    fault: 'restore of an idle cluster',
    replace: { 'src/follower/follower-host.ts': { withCheckedFulls: () => (_, opened) => opened } },
  },
  {
    name: 'follower-appends-stale-spool',
    about: 'spooled writes that a restore has undone join the log that another follower has continued (F2)',
    fault: 'stale spool',
    replace: {
      'src/archiving/stale-spool.ts': { setAsideStaleSpool: () => () => Promise.resolve() },
    },
  },
  {
    name: 'follower-prunes-before-pin',
    about: 'the log of an ended epoch is pruned before there was room to build its last full backup (F3)',
    fault: 'no room',
    replace: { 'src/backup/follow/end-pins.ts': { completeEndPins: () => () => Promise.resolve() } },
  },
  {
    name: 'standby-sees-no-writer',
    about: 'a standby takes over from a writer that leaves signs of life (F4)',
    fault: 'store away',
    replace: {
      'src/archiving/living-writer.ts': { tracesIn: () => () => Promise.resolve({ sign: null }) },
    },
  },
  {
    name: 'follower-forgets-refusal',
    about: 'a refused follower takes the archive as soon as its writer is away (F7)',
    fault: 'foreign follower',
    replace: { 'src/follower/standby-check.ts': { findRefusal: () => () => null } },
  },
  {
    name: 'follower-spool-waits-for-etcd',
    about: 'a follower archives its spool only once etcd is back (F8)',
    fault: 'spool without etcd',
    replace: { 'src/backup/archiver/spool-files.ts': { selectAfter: () => () => [] } },
  },
  {
    name: 'unlocked-spool-joins-unseen',
    about: 'what was spooled without the lock joins a log with which it shares no write (F11)',
    fault: 'restore in an outage',
    replace: { 'src/backup/archiver/spool-files.ts': { mayJoin: () => () => true } },
  },
  {
    name: 'unlocked-feed-compares-nothing',
    about: 'a follower without the lock feeds the second location from a restored etcd (F11)',
    fault: 'restore in an outage',
    replace: { 'src/follower/unlocked-copy.ts': { assertContinued: () => () => Promise.resolve() } },
  },
  {
    name: 'unlocked-feed-sees-no-rival',
    about: 'a follower that was replaced during its absence feeds the second location (F11)',
    fault: 'replaced in an outage',
    replace: { 'src/follower/unlocked-copy.ts': { findRival: () => () => Promise.resolve(null) } },
  },
  {
    name: 'unlocked-spool-forgets-bookmark',
    about: 'a follower without the lock does not know where its log ends (F11)',
    fault: 'restart in an outage',
    replace: {
      'src/backup/archiver/spooler.ts': {
        chooseStart: (original) => (options, files, bookmark) =>
          original(options, files, bookmark && { ...bookmark, revision: String(options.revision) }),
      },
    },
  },
  {
    name: 'copy-keeps-silent-gap',
    about: 'nobody looks for what a feed has passed over (F12)',
    fault: 'both locations away in turn',
    replace: { 'src/backup/copy/backfill.ts': { backfill: () => () => Promise.resolve([]) } },
  },
  {
    name: 'follower-fences-once',
    about: 'what a frozen writer appends after its successor has checked the history still counts (F4)',
    fault: 'late append',
    replace: {
      'src/follower/claim.ts': {
        addEmptySegments: (original) => (options, _count, signal) => original(options, 1, signal),
      },
    },
  },
  {
    name: 'pruned-not-struck-out',
    about: 'a pruning leaves its backups in the catalogue, so that they pass for lost (F9)',
    fault: 'backup deleted',
    replace: { 'src/backup/catalogue/pruned.ts': { withoutPruned: () => (catalogue) => catalogue } },
  },
  {
    name: 'deleted-looks-pruned',
    about: 'an entry without its object is no loss (F9)',
    fault: 'backup deleted',
    replace: { 'src/backup/catalogue/losses.ts': { findLosses: () => () => Promise.resolve([]) } },
  },
  {
    name: 'catalogue-version-forgotten',
    about: 'a service does not find the version that it has remembered of a catalogue (F9)',
    fault: 'archive goes back',
    replace: { 'src/archiving/catalogue-versions.ts': { isSame: () => () => false } },
  },
];

export const FOLLOWER_MUTANTS: readonly Mutant[] = BUGS.map((bug) => ({ ...bug, scenario: 'follower' }));
