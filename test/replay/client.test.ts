import { describe, it } from 'vitest';
import { replayClient } from './client-replay.ts';
import { MESOS_VERSIONS, readTrace, traceNames } from './trace.ts';

describe.each(MESOS_VERSIONS)('our client, replaying traffic recorded from Mesos %s', (version) => {
  it.each(traceNames(version))(
    'sends the recorded requests and reports the recorded events: %s',
    async (name) => {
      await replayClient(readTrace(version, name));
    },
  );
});
