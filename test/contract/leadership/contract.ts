import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Leadership, LeadershipTerm } from '../../../src/base/ports.ts';
import { clock, until } from '../../wait.ts';

/** A candidate, and its connection to the servers that decide the election. */
export interface Candidate {
  readonly url: string;
  readonly leadership: Leadership;
  /** Silently cuts the candidate off from the servers. */
  freeze(): void;
  heal(): void;
}
export interface LeadershipFixture {
  /** A leader loses its leadership after this long without contact with the servers. */
  readonly timeoutMs: number;
  candidate(): Promise<Candidate>;
  close(): Promise<void>;
}

/** Contract tests for {@link Leadership} implementations. */
export function leadershipContract(name: string, create: () => Promise<LeadershipFixture>): void {
  describe(`leadership: ${name}`, () => {
    let fixture: LeadershipFixture;
    const ends: AbortController[] = [];
    beforeEach(async () => {
      fixture = await create();
    });
    afterEach(async () => {
      for (const end of ends.splice(0)) end.abort();
      await fixture.close();
    });

    /** Enters the candidate in the election. `term` is set once the candidate is elected. */
    const campaign = ({ leadership }: Candidate) => {
      const end = new AbortController();
      ends.push(end);
      const candidacy = {
        term: null as LeadershipTerm | null,
        sinceMs: Number.NaN,
        overMs: Number.NaN,
        error: null as unknown,
        end,
      };
      leadership.lead(end.signal).then(
        (term) => {
          candidacy.sinceMs = clock.monotonicMs();
          candidacy.term = term;
          term.over.addEventListener('abort', () => {
            candidacy.overMs = clock.monotonicMs();
          });
        },
        (error: unknown) => {
          candidacy.error = error;
        },
      );
      return candidacy;
    };
    type Candidacy = ReturnType<typeof campaign>;
    const termOf = (candidacy: Candidacy): Promise<LeadershipTerm> =>
      until('the candidate is elected', 20_000, () => candidacy.term);
    /** Elects the first candidate and queues two more candidates behind it. */
    const electFirst = async () => {
      const [one, two, three] = [
        await fixture.candidate(),
        await fixture.candidate(),
        await fixture.candidate(),
      ];
      const first = await termOf(campaign(one));
      const second = campaign(two);
      await until('candidate 2 sees the leader', 10_000, () => two.leadership.leaderUrl() === one.url);
      const third = campaign(three);
      await until('candidate 3 sees the leader', 10_000, () => three.leadership.leaderUrl() === one.url);
      return { first, second, third, two, three };
    };

    it('elects a single candidate', async () => {
      const one = await fixture.candidate();
      expect(one.leadership.leaderUrl()).toBeNull();
      const term = await termOf(campaign(one));
      expect(term.over.aborted).toBe(false);
      expect(term.holds()).toBe(true);
      expect(one.leadership.leaderUrl()).toBe(one.url);
    });

    it('reports the leader to waiting candidates, and elects one of them when the leader resigns', async () => {
      const { first, second, third, two, three } = await electFirst();
      expect([second.term, third.term]).toEqual([null, null]);
      await first.resign();
      expect(first.over.aborted).toBe(true);
      expect(first.holds()).toBe(false);
      const next = await Promise.race([termOf(second), termOf(third)]);
      const [follower, other] = second.term === next ? [two, third] : [three, second];
      expect(other.term).toBeNull();
      await until('the waiting candidate knows the new leader', 10_000, () => {
        const waiting = follower === two ? three : two;
        return waiting.leadership.leaderUrl() === follower.url;
      });
      await next.resign();
      await next.resign();
      await termOf(other);
    });

    it('ends the term of a partitioned leader before electing a new leader', async () => {
      const [one, two] = [await fixture.candidate(), await fixture.candidate()];
      const first = campaign(one);
      const term = await termOf(first);
      const second = campaign(two);
      await until('candidate 2 sees the leader', 10_000, () => two.leadership.leaderUrl() === one.url);
      one.freeze();
      await termOf(second);
      expect(term.over.aborted).toBe(true);
      expect(term.holds()).toBe(false);
      expect(first.overMs).toBeLessThan(second.sinceMs);
      expect(two.leadership.leaderUrl()).toBe(two.url);
      one.heal();
      const again = campaign(one);
      await until('candidate 1 sees the new leader', 20_000, () => one.leadership.leaderUrl() === two.url);
      expect(again.term).toBeNull();
      await (await termOf(second)).resign();
      expect((await termOf(again)).holds()).toBe(true);
    });

    it('continues the term after an interruption that is shorter than the session timeout', async () => {
      const one = await fixture.candidate();
      const term = await termOf(campaign(one));
      one.freeze();
      await clock.sleep(fixture.timeoutMs / 5);
      one.heal();
      await clock.sleep(fixture.timeoutMs * 1.5);
      expect(term.over.aborted).toBe(false);
      expect(term.holds()).toBe(true);
    });

    it('never elects a candidate that has stopped waiting', async () => {
      const { first, second, third } = await electFirst();
      second.end.abort();
      await until('the candidate has stopped waiting', 10_000, () => second.error);
      await first.resign();
      await termOf(third);
      expect(second.term).toBeNull();
    });
  });
}
