import { CodedError } from '../../../src/base/errors.ts';
import type { Clock } from '../../../src/base/ports.ts';
import type { HistoryClient } from '../../../src/etcd/history-client.ts';
import { Follower } from '../../../src/follower/follower.ts';
import type { FollowerOptions, FollowerState } from '../../../src/follower/follower-ports.ts';
import { assessFollower } from '../../../src/follower/follower-status.ts';
import { type CrashPoint, createCrashPoint } from '../crash-point.ts';
import { createKillableProcess, type KillableProcess } from '../killable-process.ts';
import { archiveOf } from '../process-archive.ts';
import type { WorldBasics } from '../world-basics.ts';
import type { FollowedEtcd } from './followed-etcd.ts';

interface Surroundings extends Pick<WorldBasics, 'chance' | 'clock' | 'story'> {
  readonly etcd: FollowedEtcd;
  connect(from: FollowerProcess, url: string): HistoryClient;
  createAccess(from: FollowerProcess, clock: Clock): FollowerOptions['access'];
}

/** The processes of `backup follow` on one host, one after the other. */
export class FollowerProcess {
  readonly name: string;
  readonly host: string;
  readonly crash: CrashPoint;
  /** The calls at which a process was killed. */
  readonly crashes: string[] = [];
  /** What `--endpoints` names at the next start. */
  etcd: FollowedEtcd;
  /** The URLs among them that are not in the last `--endpoints`. */
  /** `--take-over-epoch` at the next start. */
  takesOverEpoch: number | null = null;
  /** Whether a scenario expects that a process may end by itself. */
  mayBeRefused = false;
  /** `null` while no process runs. */
  follower: Follower | null = null;
  /** Why the last process has ended by itself. */
  error: Error | null = null;
  /** What its disk holds. */
  state: FollowerState;
  readonly #world: Surroundings;
  #process: KillableProcess | null = null;
  #stop = new AbortController();
  #heldCall: (() => void) | null = null;

  constructor(world: Surroundings, number: number) {
    this.name = `follower ${number}`;
    this.host = `10.0.1.${number}`;
    this.etcd = world.etcd;
    this.#world = world;
    this.state = { id: world.chance.ids(this.name).uuid(), archive: null };
    this.crash = createCrashPoint(
      (why) => {
        this.crashes.push(why);
        this.kill(why);
      },
      (why, call) => {
        this.freeze(why);
        this.#heldCall = call;
      },
    );
  }

  get isWriter(): boolean {
    return this.#process?.paused === false && this.follower?.view().role === 'writer';
  }

  get isHealthy(): boolean {
    return this.follower !== null && assessFollower(this.follower.view(), []).healthy;
  }

  /** What an operator reads in its status or at its exit, if it refuses the archive. */
  get refusal(): string | null {
    const { error, follower } = this;
    if (error instanceof CodedError) return `${error.message}. ${error.hint}`;

    const archive = follower?.view().archive;
    return archive?.state === 'refused' ? archive.problem : null;
  }

  /** Starts a process, or lets a frozen one go on. */
  start(): void {
    if (this.#process === null) {
      this.#spawn();
    } else if (this.#process.paused) {
      this.#world.story.add(this.name, 'goes on');
      this.#process.resume();
      this.#heldCall?.();
    }
    this.#heldCall = null;
  }

  /** SIGTERM */
  stop(): void {
    this.#world.story.add(this.name, 'is stopped');
    this.#stop.abort();
  }

  kill(why = ''): void {
    this.#world.story.add(this.name, 'ends', why);
    this.#process?.kill();
    this.#process = null;
    this.follower = null;
  }

  freeze(why = ''): void {
    this.#world.story.add(this.name, 'is frozen', why);
    this.#process?.pause();
  }

  #spawn(): void {
    const world = this.#world;
    const killable = createKillableProcess(world.clock);
    const { clock } = killable;
    const access = world.createAccess(this, clock);
    const { takesOverEpoch } = this;
    world.story.add(this.name, 'starts');
    this.error = null;

    const follower = new Follower({
      endpoints: this.etcd.members.map(({ host }) => `http://${host}:2379`),
      connect: (url) => killable.port(world.connect(this, url)),
      access: { ...archiveOf(access, killable, this.crash), withScratch: access.withScratch, takesOverEpoch },
      state: this.state,
      saveState: (state) => {
        this.state = state;
        return Promise.resolve();
      },
      readOtherClocks: () => Promise.resolve(clock.wallMs()),
      hostName: this.host,
      clock,
      ids: world.chance.ids(this.name),
      log: world.story.logger(this.name),
    });
    this.follower = follower;
    this.#process = killable;
    this.#stop = new AbortController();

    void follower
      .run(this.#stop.signal)
      .catch((error: unknown) => {
        this.error = error instanceof Error ? error : new Error(String(error));
      })
      .then(() => this.follower === follower && this.kill());
  }
}
