// Compiles each schema on first use. A run validates the cluster record hundreds of times.
import 'zod/compile';
import { plant, preparePlanting } from './planting.ts';
import type { RunSpec } from './report.ts';

/*
 * A worker process that runs the seeds it receives, one at a time, and sends back a report for each. The worker exits
 * when its parent does.
 */

preparePlanting();
const { runSeed } = await import('./run-seed.ts');

process.on('message', (spec: RunSpec) => {
  plant(spec.mutant);
  void runSeed(spec).then((report) => process.send?.(report));
});
process.on('disconnect', () => process.exit());
