import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Door, Knock } from '../http/knock.ts';
import type { Heartbeat, KubeApi } from './kube-api.ts';
import type { MasterQuestions } from './master-questions.ts';

/* What the keeper of the first node and the reaper of Nodes share. */

/** A kubelet sends a heartbeat every ten seconds. */
export const OVERDUE_MS = 20_000;

export interface NodeWorld {
  readonly api: KubeApi;
  readonly master: MasterQuestions;
  readonly clock: Clock;
  readonly knock: (door: Door) => Promise<Knock>;
  readonly say: (line: string) => void;
}

/** This alone proves nothing: the clocks may differ, or etcd may have taken no writes. So knock at the kubelet too. */
export const isOverdue = ({ atMs }: Heartbeat, clock: Clock): boolean => clock.wallMs() - atMs > OVERDUE_MS;

/** Returns a step that never rejects, and reports a problem once for as long as it lasts. */
export function reportingOnce(
  step: () => Promise<void>,
  say: (problem: string) => void,
): () => Promise<void> {
  let last = '';

  return async () => {
    const problem = await step().then(() => '', describeError);
    if (problem !== '' && problem !== last) say(problem);
    last = problem;
  };
}
