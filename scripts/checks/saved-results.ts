import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { Plugin } from 'vitest/config';
import type { TestCase, TestModule, Vitest } from 'vitest/node';
import { NOTHING, type Result } from './results.ts';
import type { Stage } from './stages.ts';

/* Vitest saves the result of each test file as soon as that file ends, so a run that is killed loses none. */

/** Names the folder in which vitest saves the results. */
export const RESULTS_VARIABLE = 'CHECK_RESULTS';

const CAUSE_CHARACTERS_MAX = 600;

/** A result does not hold for other values of these. */
const INPUTS = [
  'SEED',
  'FUZZ_SCALE',
  'ARCHIVE_SCALE',
  'OVERLOAD',
  'TEST_ETCD',
  'ETCD_BINARIES',
  'KUBERNETES_DIR',
  'KUBERNETES_FIXTURES_DIR',
  'MESOS_DIR',
  'UNIVERSE_DIR',
];

/** All commands that run a file in the same way share its result. */
export function resultsFolder({ command, environment }: Stage, directory: string): string {
  const inputs = INPUTS.map((name) => environment?.[name] ?? process.env[name]);
  return path.join(directory, 'results', digest(JSON.stringify([command, inputs])));
}

/** Returns `null` if the file has no result, or a damaged one. */
export function readResult(folder: string, file: string): Result | null {
  try {
    const [checksum, text = ''] = readFileSync(resultFile(folder, file), 'utf8').split('\n');
    return checksum === digest(text) ? (JSON.parse(text) as Result) : null;
  } catch {
    return null;
  }
}

export function writeResult(folder: string, result: Result): void {
  const text = JSON.stringify(result);
  mkdirSync(folder, { recursive: true });
  writeFileSync(resultFile(folder, result.name), `${digest(text)}\n${text}\n`);
}

export function forgetResults(folder: string, files: readonly string[]): void {
  for (const file of files) rmSync(resultFile(folder, file), { force: true });
}

/** The plugin for vitest.config.ts. It does nothing unless scripts/check has started vitest. */
export function savingResults(): Plugin {
  const folder = process.env[RESULTS_VARIABLE];
  // Some tests start a vitest of their own, which must not report in their name.
  delete process.env[RESULTS_VARIABLE];

  let isAdded = false;
  return {
    name: 'saving-results',
    configureVitest({ vitest }) {
      if (folder === undefined || isAdded) return;
      isAdded = true;

      const save = (module: TestModule): void => writeResult(folder, countTests(module, vitest));
      vitest.config.reporters.push({
        onTestModuleEnd: save,
        onTestRunEnd(modules, lateErrors) {
          if (lateErrors.length > 0) modules.forEach(save);
        },
      });
    },
  };
}

function countTests(module: TestModule, vitest: Vitest): Result {
  const name = path.relative(vitest.config.root, module.moduleId);
  const failed: string[] = [];
  const skipped: string[] = [];
  let passed = 0;

  for (const test of module.children.allTests()) {
    const { state } = test.result();
    const { unmetRequirement } = test.meta();
    const line = `${name}: ${test.fullName}`;
    if (state === 'passed') passed += 1;
    else if (state !== 'skipped') failed.push(`${line}${causeOf(test)}`);
    else skipped.push(unmetRequirement === undefined ? line : `${line} (unmet: ${unmetRequirement})`);
  }
  if (!module.ok() && failed.length === 0) failed.push(name);

  // An error that names no file may be any file's.
  const errors = vitest.state.getUnhandledErrors() as readonly { VITEST_TEST_PATH?: string }[];
  if (errors.some(({ VITEST_TEST_PATH: file = module.moduleId }) => file === module.moduleId))
    failed.push(`${name}: an unhandled error`);

  const seconds = module.diagnostic().duration / 1000;
  return { ...NOTHING, name, seconds, passed, failed, skipped, files: [{ name, seconds }] };
}

/** A CI service may keep only the end of the output, and a rare failure cannot be repeated for its log. */
function causeOf(test: TestCase): string {
  const [error] = test.result().errors ?? [];
  if (error === undefined) return '';

  const frame = error.stacks?.findLast(({ file }) => file === test.module.moduleId);
  const place = frame === undefined ? '' : `line ${frame.line}: `;
  const changes = stripVTControlCharacters(error.diff ?? '').match(/^[-+] (?!Expected$|Received$).*/gm) ?? [];
  const cause = [error.message, ...changes].join(' ').replaceAll(/\s+/g, ' ');
  return ` (${place}${cause.slice(0, CAUSE_CHARACTERS_MAX)})`;
}

function resultFile(folder: string, file: string): string {
  return path.join(folder, encodeURIComponent(file));
}

function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12);
}
