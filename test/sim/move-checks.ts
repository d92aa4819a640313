import { assert } from '../../src/base/assert.ts';
import type { EtcdProcess } from './model-etcd.ts';
import { type AlarmRequest, OLD_URLS, type OldEtcd, WRONG_VALUE } from './old-etcd.ts';
import { isOnTrial } from './sim-disk.ts';
import type { World } from './world.ts';

/* The rules of a move, judged by what the two clusters are sent and by what they acknowledge. */

/** From the scheduler's last look at the old cluster until the first new member runs. */
const LAST_CHECK_MS = 6_000;

export class MoveChecks {
  /** The writes that clients sent through a proxy, and that failed. */
  failedWrites = 0;
  /** Whether an operator has agreed to lose what the old cluster has taken since the commit. */
  isLossAccepted = false;
  /** Whether a record with the first epoch was ever stored. */
  isCommitted = false;
  readonly #world: World;
  readonly #acknowledged: { readonly key: string; readonly isOld: boolean }[] = [];
  readonly #lifted = new Set<string>();
  readonly #recorded = new Set<string>();
  /** The processes of rehearsals. One can begin to serve and end between two checks. */
  readonly #trials = new Set<EtcdProcess>();
  /** Those that a client has tried to write to. */
  readonly #tried = new Set<EtcdProcess>();
  #violation: string | null = null;
  #liftedByHandAtMs = Number.NEGATIVE_INFINITY;
  #startedAtMs: number | null = null;
  #keys = 0;
  /** How many writes were acknowledged before the latest comparison began. Nothing excuses the loss of one. */
  #beforeComparison = 0;

  constructor(world: World) {
    this.#world = world;
    void world
      .recordWhere(({ epoch, move, recovery }) => {
        if (recovery?.kind === 'move-in' && recovery.step === 'write-drafts')
          this.#beforeComparison = this.#acknowledged.length;
        for (const alarm of move?.alarms ?? []) this.#recorded.add(alarm);
        return epoch.phase === 'formed';
      })
      .then(() => Object.assign(this, { isCommitted: true }));
  }

  /** How many writes the old or the new cluster has acknowledged. */
  count(where: 'old' | 'new'): number {
    return this.#acknowledged.filter(({ isOld }) => isOld === (where === 'old')).length;
  }

  /** Whether nothing could have kept both clusters from taking writes. */
  get isExcused(): boolean {
    return this.isLossAccepted || this.#liftedByHandAtMs > (this.#startedAtMs ?? Number.NaN) - LAST_CHECK_MS;
  }

  liftedByHand(): void {
    this.#liftedByHandAtMs = this.#world.clock.monotonicMs();
  }

  requested({ memberId, raised }: AlarmRequest): void {
    const { move, recovery, epoch } = this.#world.record() ?? {};
    const isOpen = move?.cutOver?.alarm === memberId && recovery != null;
    if (!this.#recorded.has(memberId)) this.#violation = `M1 violated: the alarm ${memberId} is in no record`;
    else if (raised && this.#lifted.has(memberId)) this.#violation = `M1 violated: ${memberId} is used again`;
    else if (!raised && epoch?.phase === 'formed') this.#violation = 'M5 violated: a lift after the commit';
    else if (!raised && isOpen) this.#violation = 'M4 violated: a lift before the abort is stored';
    else if (raised && !this.#hasEverySeatServed()) this.#violation = 'M8 violated: a fence without a trial';
    if (!raised) this.#lifted.add(memberId);
  }

  #hasEverySeatServed(): boolean {
    const served = [...this.#trials].filter(({ hasServed }) => hasServed);
    const { seats = [] } = this.#world.record() ?? {};
    return seats.every(
      ({ volumeId, lost }) =>
        lost !== null || served.some(({ commandLine }) => commandLine.dataDirectory.includes(volumeId)),
    );
  }

  /** A client that knows the new members' addresses writes to them as soon as they listen. */
  #writeToTrials(): void {
    for (const process of this.#trials) {
      if (!process.serving || this.#tried.has(process)) continue;
      this.#tried.add(process);
      void this.#put(`http://${process.host}:${process.commandLine.clientPort}`, 'stray').then((isDone) => {
        if (isDone) this.#violation = 'M8 violated: the cluster of a rehearsal has acknowledged a write';
      });
    }
  }

  #members(): readonly EtcdProcess[] {
    return [...this.#world.etcd.running].filter((process) => !isOnTrial(process));
  }

  /** Returns whether the write was acknowledged. */
  async write(old: OldEtcd, url: string): Promise<boolean> {
    this.#keys += 1;
    const [key, isOld] = [`moved-${this.#keys}`, OLD_URLS.includes(url)];
    if (!isOld && !this.isCommitted)
      this.#violation = 'M8 violated: a proxy sends a client to a new member before the commit';
    const isDone = isOld ? old.put(key) : await this.#put(url, key);
    if (isDone) this.#acknowledged.push({ key, isOld });
    return isDone;
  }

  async #put(url: string, key: string): Promise<boolean> {
    const client = this.#world.etcd.connect('10.0.3.1', url);
    const put = client.put(key, key, new AbortController().signal).finally(client.close);
    return await put.then(
      () => true,
      () => false,
    );
  }

  /** Call often. */
  check(): void {
    assert(this.#violation === null, this.#violation ?? '');
    for (const process of this.#world.etcd.running) if (isOnTrial(process)) this.#trials.add(process);
    this.#writeToTrials();
    assert(
      !this.#members().some(({ data }) => data.store.changes.some(({ value }) => value === WRONG_VALUE)),
      'M3 violated: the data of a damaged member was moved',
    );
    if (this.#members().length > 0) this.#startedAtMs ??= this.#world.clock.monotonicMs();
    assert(!this.#lacksOneOf(this.#beforeComparison), 'M3 violated: the comparison has missed a write');
    assert(this.isExcused || !this.hasLostWrites, 'M3 or M5 violated: only the old cluster has a write');
  }

  get hasLostWrites(): boolean {
    return this.#lacksOneOf(this.#acknowledged.length);
  }

  #lacksOneOf(count: number): boolean {
    return this.#members().some(({ data, serving }) =>
      this.#acknowledged.some(
        ({ key, isOld }, at) => serving && isOld && at < count && !data.store.values.has(key),
      ),
    );
  }
}
