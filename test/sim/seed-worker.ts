import { mutantNamed, plant } from './planting.ts';
import type { RunSpec } from './report.ts';

/*
 * A worker process that runs the seeds it receives, one at a time, and sends back a report for each. The worker exits
 * when its parent does. The optional argument is the name of a bug to plant first.
 */

const [name] = process.argv.slice(2);
const notLoaded = name === undefined ? () => [] : plant(mutantNamed(name));
const { runSeed } = await import('./run-seed.ts');
const [missing] = notLoaded();
if (missing !== undefined) throw new Error(`${name} does not apply: ${missing} is not loaded`);

process.on('message', (spec: RunSpec) => {
  void runSeed(spec).then((report) => process.send?.(report));
});
process.on('disconnect', () => process.exit());
