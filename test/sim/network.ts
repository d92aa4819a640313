import type { Clock } from '../../src/base/ports.ts';
import type { RandomStream } from './prng.ts';

/** Simulates the connectivity and message delivery between hosts. Hosts are identified by address. */
export interface Network {
  /** Whether messages from the first host arrive at the second. */
  reachable(from: string, to: string): boolean;
  /** Whether the connection between the hosts is visibly broken. Silent message loss does not count. */
  severed(left: string, right: string): boolean;
  /** Latency in one direction, random for each message. */
  latencyMs(from: string, to: string): number;
  /** Returns a message's delivery delays in milliseconds. A duplicated message has two, and a lost one has none. */
  arrivalsOf(from: string, to: string): readonly number[];
  /** Cuts the host off from all others. */
  isolate(host: string): void;
  /** Undoes {@link isolate}, but no other failure. */
  reconnect(host: string): void;
  /** Breaks the connections between two hosts. */
  cut(left: string, right: string): void;
  /** Silently drops all messages from the first host to the second. */
  cutOneWay(from: string, to: string): void;
  /** Undoes all failures of the host and of its connections. */
  heal(host: string): void;
  /** Undoes all network failures, including message faults. */
  healAll(): void;
  /** Sets the message faults from now on. Pass `null` to deliver every message on time. */
  setMessageFaults(messageFaults: MessageFaults | null): void;
  readonly hasMessageFaults: boolean;
  /** Opens a connection that delivers messages in order and buffers them while the receiver is unreachable. */
  channel(from: string, to: string): Channel;
  /** Registers a listener that is called after every connectivity change. */
  onChange(listener: () => void): void;
}

/** The probabilities that a message is lost, duplicated or delayed. */
export interface MessageFaults {
  readonly lost: number;
  readonly twice: number;
  readonly late: number;
  /** Maximum delay. */
  readonly lateMs: number;
}

export interface Channel {
  /** Calls `deliver` after `inMs` (default: the latency) and after all earlier messages, unless closed by then. */
  send(deliver: () => void, inMs?: number): void;
  close(): void;
}

export interface NetworkOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  /** The base latency. A message takes one to three times this long, with an occasional tenfold spike. */
  readonly latencyMs: number;
}

export function createNetwork({ clock, random, latencyMs: base }: NetworkOptions): Network {
  const isolated = new Set<string>();
  const pairs = new Set<string>();
  /** The directions in which messages are silently dropped, formatted as `from>to`. */
  const mute = new Set<string>();
  const listeners = new Set<() => void>();
  let messageFaults: MessageFaults | null = null;
  const changed = () => {
    for (const listener of [...listeners]) listener();
  };
  const severed = (left: string, right: string) =>
    left !== right &&
    (isolated.has(left) || isolated.has(right) || (pairs.size > 0 && pairs.has(pairOf(left, right))));
  const reachable = (from: string, to: string) =>
    from === to || !(severed(from, to) || (mute.size > 0 && mute.has(`${from}>${to}`)));
  const latencyMs = (from: string, to: string) => {
    if (from === to) return random.between(0.02, 0.2);
    const usual = base * random.between(1, 3);
    return random.chance(0.01) ? usual * 10 : usual;
  };
  const forget = (host: string) => {
    isolated.delete(host);
    for (const pair of [...pairs]) if (pair.split('|').includes(host)) pairs.delete(pair);
    for (const way of [...mute]) if (way.split('>').includes(host)) mute.delete(way);
  };

  const channel = (from: string, to: string): Channel => {
    const held: (() => void)[] = [];
    let lastMs = 0;
    let open = true;
    const arrive = (deliver: () => void) => {
      if (!open) return;
      if (held.length === 0 && reachable(from, to)) {
        deliver();
        return;
      }
      if (held.length === 0) listeners.add(retry);
      held.push(deliver);
    };
    const retry = () => {
      if (!reachable(from, to)) return;
      listeners.delete(retry);
      const due = held.splice(0);
      const nowMs = clock.monotonicMs();
      lastMs = Math.max(lastMs, nowMs + latencyMs(from, to));
      void clock.sleep(lastMs - nowMs).then(() => {
        for (const deliver of due) arrive(deliver);
      });
    };
    return {
      send: (deliver, inMs = latencyMs(from, to)) => {
        const nowMs = clock.monotonicMs();
        lastMs = Math.max(lastMs, nowMs + inMs);
        void clock.sleep(lastMs - nowMs).then(() => arrive(deliver));
      },
      close: () => {
        open = false;
        held.length = 0;
        listeners.delete(retry);
      },
    };
  };

  return {
    reachable,
    severed,
    latencyMs,
    arrivalsOf: (from, to) => {
      const onTimeMs = latencyMs(from, to);
      if (messageFaults === null) return [onTimeMs];
      const { lost, twice, late, lateMs } = messageFaults;
      if (random.chance(lost)) return [];
      const arrivals = [random.chance(late) ? random.between(0, lateMs) : onTimeMs];
      if (random.chance(twice)) arrivals.push(random.between(0, lateMs));
      return arrivals.toSorted((left, right) => left - right);
    },
    isolate: (host) => {
      isolated.add(host);
      changed();
    },
    reconnect: (host) => {
      isolated.delete(host);
      changed();
    },
    cut: (left, right) => {
      pairs.add(pairOf(left, right));
      changed();
    },
    cutOneWay: (from, to) => {
      mute.add(`${from}>${to}`);
      changed();
    },
    heal: (host) => {
      forget(host);
      changed();
    },
    healAll: () => {
      messageFaults = null;
      for (const blocked of [isolated, pairs, mute]) blocked.clear();
      changed();
    },
    get hasMessageFaults() {
      return messageFaults !== null;
    },
    setMessageFaults: (next) => {
      messageFaults = next;
    },
    channel,
    onChange: (listener) => void listeners.add(listener),
  };
}

function pairOf(left: string, right: string): string {
  return left < right ? `${left}|${right}` : `${right}|${left}`;
}
