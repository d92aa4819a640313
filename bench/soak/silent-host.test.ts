import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { TUNNEL_PROGRAMS } from '../../scripts/package/kubernetes-files.ts';
import { runInPrivateMachine } from '../../test/kubernetes/pod-trial.ts';
import { silenceLeadingHost } from '../../test/kubernetes/silent-host.ts';

test.for([2, 3])(
  'with %i control planes, all works within 45 s of a silent host',
  async (instances, context) => {
    if (!isInPrivateMachine) return await runInPrivateMachine(context, TUNNEL_PROGRAMS);
    const seconds = await silenceLeadingHost(context, instances);
    console.log(seconds);
    expect(Math.max(...Object.values(seconds))).toBeLessThan(45);
  },
);
