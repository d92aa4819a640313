import { stat } from 'node:fs/promises';
import path from 'node:path';
import { OPTIONS_FILE, type Values } from '../../protocol/options/directory-options.ts';
import { StartError } from '../../runtime/start-error.ts';
import { jsonText, readValues, SetupError } from '../setup/setup.ts';
import { changesBetween, settingsOf, shownValue } from './changes.ts';
import type { Settings, Step } from './platform.ts';
import { when, writeStep } from './steps.ts';

/* `marathon.json` and `dcos.json` are partly the operator's, and partly follow from `options.json`. */

/** An app has a few hundred values. */
const VALUES_MAX = 10_000;
const DEPTH_MAX = 32;

export async function readGenerated(file: string): Promise<Values> {
  const hint =
    'Correct the file, or take it from another copy of the directory. ' +
    `It must hold the service’s definition as one JSON object. The scheduler’s options belong in ${OPTIONS_FILE}.`;
  const stored = await readValues(file).catch((error: unknown) => {
    if (error instanceof StartError) throw new StartError(error.code, error.message, { hint });
    throw error instanceof SetupError ? new SetupError(error.code, error.message, { hint }) : error;
  });

  let level: readonly unknown[] = [stored];
  for (let depth = 0, count = 0; level.length > 0; depth += 1) {
    count += level.length;
    if (count > VALUES_MAX || depth > DEPTH_MAX) {
      const message = `${file} has more than ${VALUES_MAX} values, or more than ${DEPTH_MAX} levels`;
      throw new StartError('config-unreadable', message, { hint });
    }
    level = level.flatMap((part) => (typeof part === 'object' && part !== null ? Object.values(part) : []));
  }
  return stored;
}

interface Versions {
  readonly stored: Values;
  /** What the file should hold. */
  readonly lasting: Values;
  /** `null` if there is no service. */
  readonly installed: Settings | null;
}

export interface Generated {
  /** Name the operator's edits that will be replaced. */
  readonly notes: readonly string[];
  /** The file follows the service at once, because a value that only the file has counts as an edit. */
  readonly write: readonly Step[];
  readonly putBack: readonly Step[];
}

export async function inspectGenerated(
  file: string,
  { stored, lasting, installed }: Versions,
): Promise<Generated> {
  const source = path.join(path.dirname(file), OPTIONS_FILE);
  const changes = changesBetween(settingsOf(stored), settingsOf(lasting));
  // Two edits can get the same time, and then neither may be dropped in silence.
  const isOlder = (await stat(file)).mtimeMs < (await stat(source)).mtimeMs;

  const notes: string[] = [];
  for (const { name, before, after } of changes) {
    // The options may have been edited before the first start, or before one that was interrupted.
    const isOnlyBehind = isOlder && (installed === null || installed[name] === after);
    if (before === undefined || before === installed?.[name] || isOnlyBehind) continue;
    notes.push(
      `${name} is ${shownValue(name, before)} in ${path.basename(file)}, and becomes ${shownValue(name, after)}. To change it, edit ${source}.`,
    );
  }

  return {
    notes,
    write: when(changes.length > 0, writeStep(file, jsonText(lasting))),
    putBack: when(changes.length > 0, writeStep(file, jsonText(stored))),
  };
}
