import { test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { TUNNEL_PROGRAMS } from '../../scripts/package/kubernetes-files.ts';
import { runInPrivateMachine } from './pod-trial.ts';
import { silenceLeadingHost } from './silent-host.ts';

test('a second control plane takes over from a silent host, and no pod is restarted', async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context, TUNNEL_PROGRAMS);
  console.log(await silenceLeadingHost(context, 2));
});
