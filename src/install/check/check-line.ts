import { describeError, hintOf } from '../../base/errors.ts';
import { type Message, sentences } from '../../base/message.ts';

/** One line of `etcd-mesos check`. */
export interface CheckLine {
  readonly topic: 'options' | 'etcd' | 'master' | 'permissions' | 'agents' | 'state' | 'archive' | 'copy';
  /** `unknown`: it could not be observed from here. */
  readonly result: 'passed' | 'warning' | 'unknown' | 'failed';
  readonly observed: string;
  /** What to do. Every failure has it. */
  readonly advice: Message | null;
}

/** The output of `etcd-mesos check --json`. */
export interface SetupCheck {
  /** Whether no line has failed. */
  readonly ok: boolean;
  readonly lines: readonly CheckLine[];
}

/** For each topic, and they are observed at once. Single requests have shorter limits, with clearer errors. */
export const TOPIC_MS_MAX = 40_000;

export type Judged = Omit<CheckLine, 'topic'>;

export function judged(result: Judged['result'], observed: Message, advice: Message | null = null): Judged {
  return { result, observed: String(observed), advice };
}

/** @param subject what to check if `found` rejects */
export async function linesAbout(
  topic: CheckLine['topic'],
  subject: Message,
  found: Promise<readonly Judged[]>,
): Promise<readonly CheckLine[]> {
  const results = await found.catch((error: unknown) => [failureOf(error, subject)]);
  return results.map((result) => ({ topic, ...result }));
}

export async function checkOf(topics: readonly Promise<readonly CheckLine[]>[]): Promise<SetupCheck> {
  const lines = (await Promise.all(topics)).flat();
  return { ok: lines.every(({ result }) => result !== 'failed'), lines };
}

/** Such names resolve only inside DC/OS, where the scheduler will run. */
const DCOS_NAME = /(ENOTFOUND|EAI_AGAIN) \S+\.(mesos|thisdcos\.directory)(?![\w.-])/;

/** @param option what the error is about. */
export function failureOf(error: unknown, option: Message): Judged {
  const advice = hintOf(error, sentences`Check ${option}.`);
  const cause = describeError(error);
  if (!DCOS_NAME.test(cause)) return judged('failed', cause, advice);
  return judged('unknown', cause, 'To observe this, run the check on a host of the cluster.');
}
