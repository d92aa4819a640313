import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { ProxyError } from '../proxy-error.ts';
import type { MemberAddress } from './address.ts';
import type { MemberReport } from './member-report.ts';
import { type KnownMember, pickMember, type Routing } from './routing.ts';

/** Holds the etcd cluster ID of the only epoch that the proxy's clients may see. */
export interface EpochFile {
  readonly path: string;
  /** `null` if the file does not exist. */
  readonly clusterId: string | null;
  write(clusterId: string): Promise<void>;
}

export interface EpochPinPorts {
  readonly clock: Clock;
  readonly file: EpochFile;
  readonly routing: () => Routing;
  readonly ask: (address: MemberAddress, signal: AbortSignal) => Promise<MemberReport>;
}

interface Question {
  isAsked: boolean;
  readonly answer: Promise<boolean>;
}

const TICK_MS = 100;
const ANSWER_MS_MAX = 5_000;

/**
 * Keeps clients that remember one epoch away from the data of another (rule D6). The file is written before the first
 * client is served, so this also holds across a crash. Whoever runs the clients ends them, and then deletes the file.
 */
export class EpochPin {
  readonly #ports: EpochPinPorts;
  readonly #questions = new WeakMap<KnownMember, Question>();
  #clusterId: string | null;

  constructor(ports: EpochPinPorts) {
    this.#ports = ports;
    this.#clusterId = ports.file.clusterId;
  }

  /** Has no usable member unless the proxy follows the file's epoch. */
  routing(): Routing {
    const routing = this.#ports.routing();
    const isPinned = this.#clusterId !== null && routing.followed?.clusterId === this.#clusterId;
    return isPinned ? routing : { ...routing, followed: null };
  }

  /**
   * Resolves when `signal` aborts. Rejects if the file cannot be written, and once another epoch serves. Until then,
   * new clients would gain nothing.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, file } = this.#ports;

    for (; !signal.aborted; await clock.sleep(TICK_MS, signal)) {
      const routing = this.#ports.routing();
      const serving = pickMember(routing, new Set()) && routing.followed?.clusterId;
      if (serving == null || serving === this.#clusterId) continue;

      if (this.#clusterId !== null) {
        throw new ProxyError('new-epoch', `another epoch serves than the one in ${file.path}`, {
          hint: 'Stop the proxy’s clients, delete that file, and start the proxy and its clients again.',
        });
      }

      await file.write(serving);
      this.#clusterId = serving;
    }
  }

  /**
   * Whether a connection that is already open leads to the file's epoch. The next epoch may listen at the same port, so
   * only a question that is asked after this call can tell. Callers share one that has not been asked yet.
   */
  confirms(member: KnownMember): Promise<boolean> {
    const last = this.#questions.get(member);
    if (last?.isAsked === false) return last.answer;

    const ask = (): Promise<boolean> => {
      next.isAsked = true;
      return this.#isInEpoch(member.address);
    };
    const next: Question = { isAsked: false, answer: Promise.resolve(last?.answer).then(ask) };
    this.#questions.set(member, next);
    return next.answer;
  }

  async #isInEpoch(address: MemberAddress): Promise<boolean> {
    const { clock, ask } = this.#ports;
    const never = new AbortController().signal;
    return await withDeadline(clock, ANSWER_MS_MAX, never, (within) => ask(address, within)).then(
      ({ clusterId }) => clusterId === this.#clusterId,
      () => false,
    );
  }
}
