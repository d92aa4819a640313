import { describe, expect, it } from 'vitest';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { type Mutation, mutations, type Parts } from './mutate.ts';
import { type ServerCase, serverCases } from './server-cases.ts';
import { batchAllocations, ReplayDifference, replayServer } from './server-replay.ts';
import { MESOS_VERSIONS } from './trace.ts';

const MUTATIONS = Number(process.env['MUTATIONS'] ?? 30);

/** Selects the fields that the server sends, except the transfer encoding and the randomly generated stream ID. */
const serverParts: Parts = (entry) => {
  switch (entry.kind) {
    case 'event':
      return [['event']];
    case 'subscribe':
      return [
        ['response', 'status'],
        ['response', 'headers', 'content-type'],
        ['response', 'headers', 'location'],
        ['response', 'headers', 'www-authenticate'],
      ];
    case 'subscribe-refused':
      return [['status'], ['body']];
    case 'call':
    case 'http':
      return [
        ['response', 'status'],
        ['response', 'headers'],
        ['response', 'body'],
      ];
    default:
      return [];
  }
};

interface Case extends ServerCase {
  readonly mutation: Mutation;
}

describe('a recording with one changed field in a response or event', () => {
  console.log(`seed ${SEED}; to reproduce: SEED=${SEED} npx vitest run --project replay server-mutations`);
  const random = createChance(SEED).stream('mutations');
  const recordings = MESOS_VERSIONS.flatMap((version) =>
    serverCases(version).map((recording) => ({
      ...recording,
      name: `${version} ${recording.name}`,
      possible: mutations(recording.trace, serverParts),
    })),
  );

  /** Picks a random recording and a random mutation that is still visible after normalisation. */
  const pick = (): Case => {
    for (;;) {
      const { possible, ...recording } = random.pick(recordings);
      const mutation = random.pick(possible)();
      if (mutation !== null) return { ...recording, mutation };
    }
  };

  it.each(Array.from({ length: MUTATIONS }, pick))(
    'is rejected: $name, $mutation.what',
    ({ trace, script, mutation }) => {
      // Allocation times are an input to the replay, so take them from the unmodified recording.
      const allocationsMs = batchAllocations(trace, script);
      expect(() => replayServer(mutation.mutated, { script, allocationsMs })).toThrow(ReplayDifference);
    },
  );
});
