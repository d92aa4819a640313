import { PHASE_MS_MAX, type Trial } from '../production/trial.ts';
import { until } from '../wait.ts';

export async function awaitStatus(trial: Trial, text: string): Promise<void> {
  await until(text, PHASE_MS_MAX, async () =>
    (await trial.cli('status', '--warnings')).stdout.replace(/\s+/g, ' ').includes(text),
  );
}
