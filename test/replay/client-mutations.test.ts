import { describe, expect, it } from 'vitest';
import { SEED } from '../seed.ts';
import { createChance } from '../sim/prng.ts';
import { ReplayMismatch, replayClient } from './client-replay.ts';
import { type Mutation, mutations, wireParts } from './mutate.ts';
import { MESOS_VERSIONS, readTrace, type TraceEntry, traceNames } from './trace.ts';

const MUTATIONS = Number(process.env['MUTATIONS'] ?? 30);

describe('a recording with one changed field', () => {
  console.log(`seed ${SEED}; to reproduce: SEED=${SEED} npx vitest run --project replay client-mutations`);
  const random = createChance(SEED).stream('mutations');
  const traces = new Map(
    MESOS_VERSIONS.flatMap((version) =>
      traceNames(version).map((name) => [`${version} ${name}`, readTrace(version, name)] as const),
    ),
  );
  const possible = new Map([...traces].map(([name, trace]) => [name, mutations(trace, wireParts)]));

  /** Picks a random recording and a random mutation that is still visible after normalisation. */
  const pick = (): { readonly name: string; readonly trace: readonly TraceEntry[]; mutation: Mutation } => {
    for (;;) {
      const [name, trace] = random.pick([...traces]);
      const mutation = random.pick(possible.get(name) ?? [])();
      if (mutation !== null) return { name, trace, mutation };
    }
  };

  it.each(Array.from({ length: MUTATIONS }, pick))(
    'is rejected: $name, $mutation.what',
    async ({ trace, mutation }) => {
      await expect(replayClient(trace, mutation.mutated)).rejects.toBeInstanceOf(ReplayMismatch);
    },
  );
});
