import type { Leadership, LeadershipTerm } from '../../src/base/ports.ts';

/** An in-memory leader election. Candidates become the leader in the order in which they joined. */
export interface MemoryElection {
  /** Returns one process's handle on the election. */
  candidate(url: string): Leadership;
  /** The URL of the leader. */
  readonly leader: string | null;
  /** Ends the leader's term as if its session had expired. */
  endSession(): void;
}

interface Waiting {
  readonly url: string;
  readonly begin: (term: LeadershipTerm) => void;
}

export function createMemoryElection(): MemoryElection {
  let leader: { readonly url: string; readonly over: AbortController } | null = null;
  let waiting: readonly Waiting[] = [];

  const endTerm = (): void => {
    leader?.over.abort(new Error('the session ended'));
    leader = null;
    elect();
  };
  const elect = (): void => {
    const [next, ...rest] = waiting;
    if (leader !== null || next === undefined) return;
    waiting = rest;
    const mine = { url: next.url, over: new AbortController() };
    leader = mine;
    next.begin({
      over: mine.over.signal,
      holds: () => !mine.over.signal.aborted,
      resign: () => {
        if (leader === mine) endTerm();
        mine.over.abort(new Error('resigned'));
        return Promise.resolve();
      },
    });
  };

  return {
    get leader() {
      return leader?.url ?? null;
    },
    endSession: endTerm,
    candidate: (url) => ({
      leaderUrl: () => leader?.url ?? null,
      lead: (signal) =>
        new Promise((resolve, reject) => {
          const mine: Waiting = { url, begin: resolve };
          const leave = (): void => {
            waiting = waiting.filter((candidate) => candidate !== mine);
            reject(signal.reason as Error);
          };
          if (signal.aborted) return leave();
          signal.addEventListener('abort', leave, { once: true });
          waiting = [...waiting, mine];
          elect();
        }),
    }),
  };
}
