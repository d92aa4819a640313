import type { Mutant } from './mutant.ts';

/** Bugs that read the wrong place, or destroy the last one. */
export const PLACE_MUTANTS: readonly Mutant[] = [
  {
    name: 'old-archive-wins',
    about: 'an archive that restores anything is read, although its copy restores more',
    scenario: 'site-lost',
    replace: {
      'src/reconcile/places/best-place.ts': {
        bestPlace: (original) => (places, reached) => {
          const first = original(places.slice(0, 1), reached);
          return first?.restorable ? first : original(places, reached);
        },
      },
    },
  },
  {
    name: 'rival-epoch-is-source',
    about: 'a recovery offers the data of a later epoch that another cluster has started',
    scenario: 'second-site',
    replace: {
      'src/archiving/takeover.ts': {
        ownEpochsOf: (original) => (archive, last) => ({ ...original(archive, last), store: archive.store }),
      },
    },
  },
  {
    name: 'unreadable-copy-is-empty',
    about: 'an empty cluster starts beside a copy whose key is wrong',
    scenario: 'site-lost-wrong-key',
    replace: {
      'src/reconcile/places/without-record.ts': {
        objectionToFirstStart: (original) => (places) =>
          original(places.filter(({ name, kind }) => name !== 'copy' || kind !== 'unreadable')),
      },
    },
  },
  {
    name: 'unopened-ca-is-absent',
    about: 'a restore with another order key makes a new CA unasked',
    scenario: 'site-lost-wrong-key',
    replace: {
      'src/reconcile/places/without-record.ts': {
        keysToRestore: (original) => (keys) => original(keys.filter(({ kind }) => kind !== 'unreadable')),
      },
    },
  },
  {
    name: 'unopened-ca-overwritten',
    about: 'a new CA takes the place of one that the order key does not open',
    scenario: 'site-lost-wrong-key',
    replace: { 'src/reconcile/places/last-copies.ts': { mayOverwriteKeys: () => () => true } },
  },
  {
    name: 'spool-not-recovered',
    about: 'a recovery does without the writes that wait in the spool',
    scenario: 'writes-spooled',
    replace: {
      'src/backup/archiver/spool-overlay.ts': {
        withWaiting:
          () =>
          ({ archive }) =>
            Promise.resolve(archive),
      },
    },
  },
  {
    name: 'old-spool-deleted',
    about: 'the spool of an epoch that has ended is deleted, and not archived',
    scenario: 'spool-left-behind',
    replace: {
      'src/archiving/kept-spool.ts': { appendStretches: () => () => Promise.resolve() },
      'src/reconcile/places/last-copies.ts': { objectionToDroppingSpool: () => () => null },
    },
  },
  {
    name: 'no-revision-floor',
    about: 'after a lost site, the revision is raised only above a source that has missed a recovery',
    scenario: 'site-lost-after-recovery',
    replace: {
      'src/reconcile/recovery/write-loss.ts': {
        revisionToExceed: (original) => (pass, recovery) => original(pass, { ...recovery, floor: '0' }),
      },
    },
  },
];
