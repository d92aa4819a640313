import { createRequire } from 'node:module';
import type { ArchiveStore } from '../../src/backup/store/store-port.ts';
import type { Mutant } from './mutant.ts';

/** Loads the module on first use. It imports from src, and no bug can be planted in a module that is loaded early. */
const testRestores = (): typeof import('../backup/test-restores.ts') =>
  createRequire(import.meta.url)('../backup/test-restores.ts');

/** Bugs that damage an archive, or a cluster that relies on it. */
export const ARCHIVE_MUTANTS: readonly Mutant[] = [
  {
    name: 'upgrade-without-full',
    about: 'a member gets another minor version of etcd without a full backup before it',
    replace: { 'src/reconcile/versions/upgrade-backup.ts': { needsFullBackup: () => () => false } },
  },
  {
    name: 'full-of-another-rollout',
    about: 'a full backup from before the roll-out counts for it',
    replace: {
      'src/reconcile/versions/upgrade-backup.ts': {
        fullBackupTimeOf: (original) => (pass, rollout) =>
          original(pass, rollout) ?? pass.seen.archive?.verifiedFull?.finishedAtMs ?? null,
      },
    },
  },
  {
    name: 'full-not-read-back',
    about: 'an upgrade does not wait until its full backup was verified',
    replace: {
      'src/backup/archiver/archiver.ts': {
        startArchiver: (original) => (options, signal) => {
          const archiver = original(options, signal);
          const request = archiver.request.bind(archiver);
          archiver.request = (one) => request({ ...one, verify: false });
          return archiver;
        },
      },
    },
  },
  {
    name: 'verified-by-checksum',
    about: 'a full backup is called verified because its checksum is right, although no recovery can read it',
    fault: 'archive gets a full backup in an unknown format',
    replace: {
      'src/backup/archiver/archiver.ts': {
        startArchiver: (original) => (options, signal) =>
          original(
            { ...options, policy: { ...options.policy, testRestore: testRestores().readBackOnly } },
            signal,
          ),
      },
    },
  },
  {
    name: 'snapshot-waits-for-store',
    about: 'the rest of a snapshot never goes to the local disk (H11)',
    scenario: 'slow-store',
    replace: {
      'src/backup/archiver/archiver.ts': {
        startArchiver: (original) => (options, signal) =>
          original({ ...options, source: { ...options.source, createSnapshotFile: undefined } }, signal),
      },
    },
  },
  {
    name: 'snapshot-never-closed',
    about: 'a snapshot that was given up stays open in etcd (H11)',
    scenario: 'slow-store',
    replace: {
      'src/backup/archiver/archiver.ts': {
        startArchiver: (original) => (options, signal) => {
          const { source } = options;
          const connect: typeof source.connect = (url) => ({
            ...source.connect(url),
            snapshot: () => source.connect(url).snapshot(signal),
          });
          return original({ ...options, source: { ...source, connect } }, signal);
        },
      },
    },
  },
  {
    name: 'first-start-over-archive',
    about: 'a new cluster starts without a check that the archive is empty',
    replace: {
      'src/framework/take-over.ts': {
        takeOver: (original) => (input, signal) =>
          original({ ...input, archiving: { assertNoArchive: async () => {} } }, signal),
      },
    },
  },
  {
    name: 'unreachable-archive-is-empty',
    about: 'at a first start, an archive that cannot be reached counts as empty',
    replace: {
      'src/reconcile/places/without-record.ts': {
        objectionToFirstStart: (original) => (places) =>
          original(places.filter(({ kind }) => kind !== 'unreadable')),
      },
    },
  },
  {
    name: 'missing-archive-recreated',
    about: 'if the archive is missing, another one is created with its ID',
    replace: {
      'src/framework/archiving/archive-opening.ts': {
        openOwnArchive: (original) => async (input, signal) => {
          const { record } = input;
          try {
            return await original(input, signal);
          } catch (error) {
            if (record.archive === null || !(error instanceof Error && 'code' in error)) throw error;
            if (error.code !== 'missing') throw error;
            const archive = { ...record.archive, made: false };
            return await original({ ...input, record: { ...record, archive } }, signal);
          }
        },
      },
    },
  },
  {
    name: 'foreign-archive-used',
    about: 'the archiver writes to an archive with another ID',
    fault: 'archive replaced',
    replace: {
      'src/backup/log/archive.ts': {
        openArchive:
          (original) =>
          (store, { owner }, signal) =>
            original(store, { archiveId: null, owner }, signal),
      },
    },
  },
  {
    name: 'segment-replaced',
    about: 'a scheduler that was paused overwrites a log segment of the scheduler that replaced it',
    fault: 'archive write delayed',
    replace: {
      'src/backup/archiver/archiver.ts': {
        startArchiver: (original) => (options, signal) => {
          const { archive } = options.target;
          const put: ArchiveStore['put'] = async (key, content, within) =>
            await archive.store.put(key, content, { ...within, ifAbsent: false });
          const target = { ...options.target, archive: { ...archive, store: { ...archive.store, put } } };
          return original({ ...options, target }, signal);
        },
      },
    },
  },
  {
    name: 'compacted-beyond-the-archive',
    about: 'a database that has room is compacted beyond what is archived',
    fault: 'archive unreachable',
    replace: {
      'src/reconcile/space/compaction.ts': { heldRevisionOf: () => (_pass, revision) => revision },
    },
  },
];
