import { describe, it } from 'vitest';
import { serverCases } from './server-cases.ts';
import { batchAllocations, replayServer } from './server-replay.ts';
import { MESOS_VERSIONS } from './trace.ts';

describe.each(MESOS_VERSIONS)('the local Mesos responds like the real Mesos %s', (version) => {
  it.each(serverCases(version))('$name', ({ trace, script }) => {
    replayServer(trace, { script, allocationsMs: batchAllocations(trace, script) });
  });
});
