import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { paintFor } from '../../src/cli/common/colours.ts';
import { textOf } from '../../src/cli/common/text-layout.ts';
import { renderDrillReport } from '../../src/cli/drill/drill-report.ts';
import { renderSummary } from '../../src/cli/drill/drill-tables.ts';
import type { DrillReport } from '../../src/protocol/api/drill-report.ts';
import { wantDetails } from '../../src/runtime/log/details.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';

/*
 * Runs drills on a copy with each etcd of ETCD_BINARIES, or else with each that the tests find, and prints one table.
 *
 *     npm run drills [-- <arguments of `etcd-mesos drill run`>]      default: all
 */

const PROGRAM = join(import.meta.dirname, '../../dist/etcd-mesos.js');
const INTERRUPTED = 130;

const given = process.argv.slice(2);
const named = (process.env['ETCD_BINARIES'] ?? '').split(':').filter((path) => path !== '');
const binaries = named.length > 0 ? named : etcdBinaries().map(({ path }) => path);
const paint = paintFor(process.stdout, process.env);
const reports: DrillReport[] = [];
// Ctrl-C also reaches the drill, which cleans up and exits.
process.on('SIGINT', () => undefined);

for (const binary of binaries) {
  const args = [...(given.length > 0 ? given : ['all']), '--no-scheduler', '--json', '--etcd-binary', binary];
  const child = spawn(process.execPath, [PROGRAM, 'drill', 'run', '--verbose', ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, ETCD_MESOS_ARCHIVE: undefined },
  });
  const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (output !== '') reports.push(...(JSON.parse(output) as { reports: DrillReport[] }).reports);
  if (child.exitCode === 0) continue;
  process.stderr.write(
    `the drills with ${binary} ended with ${child.signalCode ?? `exit code ${child.exitCode}`}\n`,
  );
  process.exitCode = 1;
  if (child.exitCode === INTERRUPTED) break;
}

const failed = reports.filter(({ outcome }) => outcome !== 'passed');
wantDetails(true);
const details = failed.flatMap((report) => ['', ...renderDrillReport(report, null, paint)]);
process.stdout.write(textOf([...details, '', ...renderSummary(reports, paint)]));
