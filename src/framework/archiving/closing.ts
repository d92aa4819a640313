import type { Location } from '../../archiving/location.ts';
import { lookAt, lookAtSpool, unreadable } from '../../archiving/places.ts';
import type { Upkeep } from '../../archiving/upkeep.ts';
import type { ArchiverStatus } from '../../backup/archiver/archiver-status.ts';
import { laterOf } from '../../backup/backend/revision-key.ts';
import type { Archive } from '../../backup/log/archive.ts';
import { whyUnreadable } from '../../backup/recovery/readable-point.ts';
import { backoffMs } from '../../base/backoff.ts';
import { describeError } from '../../base/errors.ts';
import { runningClock } from '../../base/running-clock.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { type LastWrites, uninstallAlarmOf } from '../../protocol/record/last-writes.ts';
import type { Closing, LocationEnd, SpoolEnd } from '../../reconcile/observation.ts';

/* Fences the cluster for an uninstall, and reads what the places really restore. `seats/last-writes.ts` decides. */

/** The work for one state of the uninstall. Its results do not outlast that state. */
interface Round {
  readonly id: string;
  readonly state: LastWrites['state'];
  readonly record: ClusterRecord;
  readonly sinceMs: number;
  readonly stop: AbortController;
  readonly ends: Map<Location, Pick<LocationEnd, 'revision' | 'problem'>>;
  spool?: SpoolEnd;
  fence?: Closing['fence'];
  /** The revision of etcd's users and roles, which are in no log. */
  authRevision?: bigint | undefined;
}

const PAUSE_FIRST_MS = 100;
const PAUSE_MS_MAX = 10_000;
/** Reading the spool takes as long as it is large. */
const SPOOL_PAUSE_MS_MAX = 60_000;

export class ClosingWork {
  readonly #upkeep: Upkeep;
  #round: Round | null = null;
  /** Why a place's newest state cannot be read, or `null`. That takes long, so it is found out once per full backup. */
  readonly #damage = new Map<string, string | null>();
  #hasNewFull = false;

  constructor(upkeep: Upkeep) {
    this.#upkeep = upkeep;
  }

  afterPass(record: ClusterRecord): void {
    const { uninstall, epoch } = record;
    const { clock, ended } = this.#upkeep.shared;
    const state = uninstall?.lastWrites?.state;
    const id = `${uninstall?.askedAtMs} ${state} ${epoch.number} ${epoch.clusterId}`;
    if (id === this.#round?.id) return;

    this.#round?.stop.abort();
    this.#round = null;
    if (uninstall === null || state === undefined) {
      this.#damage.clear();
      this.#hasNewFull = false;
      return;
    }

    const sinceMs = runningClock(clock).monotonicMs();
    const round: Round = { id, state, record, sinceMs, stop: new AbortController(), ends: new Map() };
    const signal = AbortSignal.any([round.stop.signal, ended]);
    this.#round = round;

    for (const location of this.#upkeep.locations)
      void this.#repeat(PAUSE_MS_MAX, signal, async () => {
        round.ends.set(location, await this.#findEnd(location, record, signal));
      });
    void this.#repeat(SPOOL_PAUSE_MS_MAX, signal, async () => {
      const isSettled = round.spool?.problem === null && round.spool.earlier.length === 0;
      if (!isSettled) round.spool = await this.#findSpoolEnd(record, signal);
    });
    if (state === 'fenced')
      void this.#repeat(PAUSE_MS_MAX, signal, async (tries) => {
        round.fence = await this.#fence(round, uninstallAlarmOf(uninstall), tries, signal);
      });
  }

  /** @param leading the status of the archiver that gets the members' writes */
  observe(leading: ArchiverStatus | null): Closing | undefined {
    const round = this.#round;
    if (round === null) return undefined;

    const archivedAuth = leading?.lastFull?.document.authRevision;
    const lacksUsers = archivedAuth != null && BigInt(archivedAuth) < (round.authRevision ?? 0n);
    const received = leading?.seenRevision ?? 0n;

    return {
      state: round.state,
      epoch: round.record.epoch.number,
      waitedMs: runningClock(this.#upkeep.shared.clock).monotonicMs() - round.sinceMs,
      locations: this.#upkeep.locations.map((location) => ({
        place: location.place.access.location,
        problem: null,
        takesWrites: ['starting', 'following'].includes(location.progress().state),
        ...round.ends.get(location),
      })),
      spool: round.spool && {
        ...round.spool,
        revision: String(laterOf(BigInt(round.spool.revision), received)),
      },
      fence: round.fence,
      fullWanted: leading?.fullWanted ?? (lacksUsers ? 'users or roles were changed' : null),
    };
  }

  async #repeat(
    pauseMsMax: number,
    signal: AbortSignal,
    work: (tries: number) => Promise<void>,
  ): Promise<void> {
    const { clock, onChange } = this.#upkeep.shared;

    for (let tries = 1; !signal.aborted; tries += 1) {
      await work(tries);
      onChange();
      await clock.sleep(backoffMs(tries, PAUSE_FIRST_MS, pauseMsMax), signal);
    }
  }

  /** Never rejects. A member answers only once it has applied the alarm, so the revision that it tells next is final. */
  async #fence(round: Round, alarm: string, tries: number, signal: AbortSignal): Promise<Closing['fence']> {
    const { access, passes } = this.#upkeep.shared;
    const member = passes.members[tries % passes.members.length];
    if (member === undefined) return { problem: 'no member answers' };

    const client = access.connect(member.url);
    try {
      const { clusterId } = await client.status(signal);
      if (clusterId !== round.record.epoch.clusterId || client.raiseAlarm === undefined)
        return { problem: `${member.url} is no member of this cluster` };

      await client.raiseAlarm(alarm, 'CORRUPT', signal);
      const { revision } = await client.status(signal);
      round.authRevision = (await client.authState(signal))?.revision;
      return { revision };
    } catch (error) {
      return { problem: describeError(error) };
    } finally {
      client.close();
    }
  }

  /** Never rejects. */
  async #findEnd(
    location: Location,
    record: ClusterRecord,
    signal: AbortSignal,
  ): Promise<Pick<LocationEnd, 'revision' | 'problem'>> {
    const { place, shared } = location;
    location.archiver?.flush();
    const { archivedRevision, lastFull } = location.progress();

    // A copy that is refused may have other writes under the same revisions (rule F2).
    const { halted } = location;
    if (place.name === 'copy' && halted?.state === 'refused')
      return { revision: '0', problem: String(halted.problem) };

    const { seen, archive } = await lookAt(place, { clock: shared.clock, record }, signal);
    if (seen.kind === 'unreadable') return { revision: '0', problem: seen.problem };

    const epoch = record.epoch.number;
    const end = seen.kind === 'holds' && seen.end.newestEpoch === epoch ? seen.end.restorable : null;
    try {
      const damage =
        archive && end && (await this.#findDamage(archive, epoch, `${place.name} ${lastFull?.name}`, signal));
      const revision = damage === null && end !== null ? end.revision : '0';
      if (BigInt(revision) < BigInt(archivedRevision) && lastFull !== null) this.#mend(location);

      return { revision, problem: damage ?? problemOf(location) };
    } catch (error) {
      return { revision: '0', problem: unreadable(error, place.access).problem };
    }
  }

  /** @param newestFull names the location too */
  async #findDamage(
    archive: Archive,
    epoch: number,
    newestFull: string,
    signal: AbortSignal,
  ): Promise<string | null> {
    const key = `${epoch} ${newestFull}`;

    if (!this.#damage.has(key)) {
      const options = {
        etcdVersions: [],
        knownRevision: 0n,
        nowMs: this.#upkeep.shared.clock.wallMs(),
        signal,
      };
      this.#damage.set(key, await whyUnreadable(archive, { epoch, target: 'head' }, options));
    }
    return this.#damage.get(key) ?? null;
  }

  /** One new full backup makes up for whatever a place has lost. More of them would only fill it. */
  #mend(location: Location): void {
    const { fulls } = this.#upkeep.shared;
    if (this.#hasNewFull || location.progress().fullWanted != null) return;

    fulls.want('safeguard', 'the backups do not restore the last writes before an uninstall', () => {
      this.#hasNewFull = true;
    });
  }

  async #findSpoolEnd({ archive, epoch }: ClusterRecord, signal: AbortSignal): Promise<SpoolEnd> {
    const { access, clock } = this.#upkeep.shared;
    const { stretches: all, seen } = await lookAtSpool(access, clock, signal);

    const stretches = all.filter(({ after, last }) => last > after);
    const own = stretches.filter(({ clusterId }) => clusterId === epoch.clusterId);
    const others = stretches.filter((stretch) => !own.includes(stretch));
    const foreign = others.find(({ archiveId }) => archiveId !== archive?.id);
    const [problem] = seen.flatMap((one) => (one.kind === 'unreadable' ? one.problem : []));

    return {
      revision: String(own.map(({ last }) => last).reduce(laterOf, 0n)),
      earlier: others.map((stretch) => ({ epoch: stretch.epoch, revision: String(stretch.last) })),
      problem: problem ?? (foreign ? `it has files of the archive ${foreign.archiveId}` : null),
    };
  }
}

function problemOf(location: Location): string | null {
  const { problem, findings } = location.observe();
  const shown = findings.takeover ?? problem;

  return shown === null ? null : String(shown);
}
