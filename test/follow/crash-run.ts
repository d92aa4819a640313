import { followerStatusSchema } from '../../src/protocol/api/follower-status.ts';
import type { RandomStream } from '../sim/prng.ts';
import { until } from '../wait.ts';
import { type CrashSite, createValue, LOCATIONS, type LocationName, type PlaceName } from './crash-site.ts';
import type { FollowerProcess } from './follower-process.ts';
import type { Member } from './member.ts';
import { WAIT_MS_MAX } from './server.ts';

const FAILURES = ['fill', 'fill', 'unmount', 'empty', 'roll back'] as const;
type Failure = (typeof FAILURES)[number];

/** The random steps of `crashes.test.ts`. */
export class CrashRun {
  readonly site: CrashSite;
  readonly member: Member;
  readonly follower: FollowerProcess;
  readonly steps: string[] = [];
  /** The locations that have lost something. */
  readonly harmed = new Set<LocationName>();
  /** The last write that the status has called archived or copied. */
  reported = 0;
  /** The second location has been told to give up the revisions before this one. */
  secondKeptFrom = 0;
  /** Why a location need not take writes. */
  readonly #failures = new Map<LocationName, Failure>();
  readonly #rollBacks = new Map<LocationName, () => void>();
  /** The revision of each write. */
  readonly #revisions: number[] = [];
  readonly #random: RandomStream;
  #isFirstOlder = false;

  constructor(site: CrashSite, member: Member, follower: FollowerProcess, random: RandomStream) {
    this.site = site;
    this.member = member;
    this.follower = follower;
    this.#random = random;
  }

  async write(): Promise<void> {
    const { values } = this.site;
    for (let left = this.#random.integer(1, 8); left > 0; left -= 1) {
      const value = createValue();
      values.push(value);
      const { header } = await this.member.client.put(`/crash/${values.length}`).value(value);
      this.#revisions.push(Number(header.revision));
    }
    this.steps.push(`write up to ${values.length}`);
  }

  rememberLocations(): void {
    this.#whileFrozen(() => {
      for (const location of LOCATIONS) this.#rollBacks.set(location, this.site.remember(location));
    });
  }

  failLocation(): void {
    const location = this.#random.pick(['first', 'first', 'second'] as const);
    this.#whileFrozen(() => this.harm(location, this.#random.pick(FAILURES)));
  }

  /** A new failure of a location replaces the last, but nothing fills an empty one again. */
  harm(location: LocationName, failure: Failure): void {
    const { site } = this;
    const wasEmptied = this.#failures.get(location) === 'empty';
    site.mount(location);

    if (failure === 'fill') site.fill(location);
    else if (failure === 'unmount') site.unmount(location);
    else if (failure === 'empty') site.empty(location);
    else this.#rollBacks.get(location)?.();

    if (failure === 'roll back') this.#failures.delete(location);
    else if (!wasEmptied) this.#failures.set(location, failure);

    if (failure !== 'fill') this.harmed.add(location);
    this.#isFirstOlder ||= location === 'first' && failure === 'roll back';
    this.steps.push(`${failure} ${location}`);
  }

  /** An emptied first location would be refused for good, so an older copy of it comes back. */
  mend(location: LocationName): void {
    this.#whileFrozen(() => {
      if (location === 'first' && this.#failures.get(location) === 'empty') this.harm(location, 'roll back');
      this.site.mount(location);
      this.site.makeRoom(location);
    });

    this.#failures.delete(location);
    this.steps.push(`mend ${location}`);
  }

  /** The follower keeps at least an hour, so an operator's command prunes beside it. */
  async pruneLocation(sinceMs: number): Promise<void> {
    const location = this.#random.pick(LOCATIONS);
    if (!this.site.hasArchive(location)) return;

    const keptFrom = await this.site.prune(location, sinceMs);
    if (location === 'second') this.secondKeptFrom = Math.max(this.secondKeptFrom, keptFrom ?? 0);
    this.steps.push(keptFrom === null ? `prune nothing in ${location}` : `prune ${location} to ${keptFrom}`);
  }

  async restartFollower(): Promise<void> {
    const how = this.#random.pick(['stop', 'kill'] as const);
    await this.noteReported();
    await this.follower[how]();

    if (this.#random.chance(0.5)) await this.write();
    this.follower.start();
    await this.follower.awaitView('the start', () => true);
    this.steps.push(`${how} and start`);
  }

  async noteReported(): Promise<void> {
    const { archive } = await this.follower.awaitView('the status', () => true);
    const revision = Math.max(Number(archive.archivedRevision), Number(archive.copy?.copiedRevision ?? 0));
    this.reported = Math.max(this.reported, this.#revisions.findLastIndex((one) => one <= revision) + 1);
  }

  async awaitNamedLoss(): Promise<void> {
    await until(
      `a warning about ${[...this.harmed].join(' or ')}, after ${this.steps.join(', ')}`,
      WAIT_MS_MAX,
      async () => {
        const { warnings } = followerStatusSchema.parse(
          await (await fetch(`${this.follower.url}/v1/follower`)).json(),
        );
        if (warnings.some(({ code }) => code.startsWith('archive-'))) return true;
        throw new Error(JSON.stringify(warnings));
      },
    );
  }

  /** Waits for nothing, or until the last write is in one of the places that must get it. */
  async awaitSomeProgress(): Promise<void> {
    const places: PlaceName[] = LOCATIONS.filter((location) => this.#isSound(location));
    if (!this.#isSound('first')) places.push('spool');
    if (places.length === 0 || this.#random.chance(0.2)) return;

    const place = this.#random.pick(places);
    await this.#awaitWrite(place, this.site.values.length);
    await this.noteReported();
    this.steps.push(`await ${place}`);
  }

  /** With room in the first location, the spool must get there. */
  async startFollowerWithoutEtcd(): Promise<void> {
    const spooled = this.site.lastWriteIn('spool');
    if (this.#failures.get('first') !== 'empty' && this.#random.chance(0.75)) {
      this.site.mount('first');
      this.site.makeRoom('first');
      this.#failures.delete('first');
      this.steps.push('mend first');
    }

    this.follower.start();
    await this.follower.awaitView('the start', () => true);
    // An older copy may end before the spool begins.
    if (this.#isSound('first') && !this.#isFirstOlder) await this.#awaitWrite('first', spooled);
    this.steps.push('start the follower');
  }

  /** The follower then meets the whole change at once. */
  #whileFrozen(change: () => void): void {
    this.follower.signal('SIGSTOP');
    change();
    this.follower.signal('SIGCONT');
  }

  #isSound(location: LocationName): boolean {
    return !this.#failures.has(location);
  }

  async #awaitWrite(place: PlaceName, number: number): Promise<void> {
    const what = `write ${number} in ${place}, after ${this.steps.join(', ')}`;
    await until(what, WAIT_MS_MAX, async () => this.site.lastWriteIn(place) >= number);
  }
}
