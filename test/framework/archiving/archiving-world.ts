import { onTestFinished } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import { CatalogueVersions } from '../../../src/archiving/catalogue-versions.ts';
import { ConfiguredArchiving } from '../../../src/framework/archiving/archiving.ts';
import { versionsIn } from '../../../src/framework/archiving/version-log.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { NO_RECOVERY_WORK } from '../../../src/protocol/recovery/jobs.ts';
import type { MemberState } from '../../../src/reconcile/decision.ts';
import { createFakeMember, FAKE_CLUSTER, type FakeMember } from '../../backup/fake-member.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createVirtualClock, type VirtualClock } from '../../sim/virtual-clock.ts';
import { probe, status } from '../fake-master.ts';
import { record, seat } from '../fixtures.ts';

/** Runs the archiver against a fake store and a fake member, with a pass every 100 ms. */

const PASS_MS = 100;
export const PLACE = '/mnt/archive';

export const FORMED: ClusterRecord = record({
  epoch: { ...record().epoch, phase: 'formed', clusterId: FAKE_CLUSTER },
  seats: [seat()],
});
export const KNOWN = { id: 'archive-1', place: PLACE, made: true };

/** A voter of the fake cluster that follows `m0`. */
export const memberOn = (id: string, changes: Partial<MemberState> = {}): MemberState => ({
  seat: id,
  memberId: 'm1',
  role: 'voter',
  healthy: true,
  status: status({
    phase: 'running',
    recovery: NO_RECOVERY_WORK,
    probe: probe({ memberId: 'm1', leaderId: 'm0' }),
  }),
  ...changes,
});

export interface Kept {
  record: ClusterRecord;
  fullWanted: string | null;
  members: () => readonly MemberState[];
  readonly archiving: ConfiguredArchiving;
  readonly told: string[];
  /** Every cluster record stored for the archive, with the number of archive objects at that time. */
  readonly stored: { readonly record: ClusterRecord; readonly objects: number }[];
  readonly stop: AbortController;
  readonly done: Promise<void>;
}

export function world(store: MemoryArchiveStore = createMemoryArchiveStore()) {
  const clock: VirtualClock = createVirtualClock({ settleTurns: 30 });
  const member: FakeMember = createFakeMember();
  let ids = 0;
  const entries: string[] = [];
  const stateLog = {
    read: async () => entries,
    append: async (_: string, entry: string) => void entries.push(entry),
  };
  const begin = (first: ClusterRecord, changes: Partial<ArchiveAccess> = {}, passMs = PASS_MS): Kept => {
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const told: string[] = [];
    const access: ArchiveAccess = {
      location: PLACE,
      givenUp: null,
      open: () => Promise.resolve(store),
      connect: (url) => member.connect(url),
      openSpool: () => Promise.resolve(null),
      limits: { segmentMs: 0 },
      fullSchedule: null,
      retain: null,
      verification: null,
      testRestore: readBackOnly,
      ...changes,
    };
    const archiving = new ConfiguredArchiving({
      access,
      versions: new CatalogueVersions(versionsIn(stateLog)),
      clock,
      ids: {
        uuid: () => {
          ids += 1;
          return `id-${ids}`;
        },
      },
      log: silentLogger,
      onChange: () => undefined,
      report: (text, reason) => told.push(`${text}: ${reason}`),
    });
    const kept: Kept = {
      record: first,
      fullWanted: null,
      members: () => [memberOn('etcd-0-seat')],
      archiving,
      told,
      stored: [],
      stop,
      done: archiving.run(stop.signal),
    };
    const pass = async (): Promise<void> => {
      while (!stop.signal.aborted) {
        const next = archiving.claimed(kept.record);
        if (next !== kept.record) kept.stored.push({ record: next, objects: store.objects.size });
        kept.record = next;
        const seen = { archive: archiving.observe(), wallMs: clock.wallMs(), members: new Map() };
        const decision = { members: kept.members(), fullWanted: kept.fullWanted };
        archiving.afterPass({ record: next, seen, decision });
        await clock.sleep(passMs, stop.signal);
      }
    };
    void pass();
    return kept;
  };
  const archived = async ({ archiving }: Kept): Promise<void> => {
    await clock.runUntil(() => archiving.observe().archivedRevision === String(member.revision), 60_000);
  };
  const state =
    ({ archiving }: Kept, wanted: string) =>
    (): boolean =>
      archiving.view().state === wanted;
  return { clock, store, member, begin, archived, state };
}
