import path from 'node:path';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { HOUR_MS } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Values } from '../../protocol/options/directory-options.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { jsonText } from '../setup/setup.ts';
import type { Fallback, Step, WayBack } from './platform.ts';
import { say } from './programs.ts';
import { removeStep, writeStep } from './steps.ts';

/* Marathon replaces an app's values at once. They are kept in the directory, in case `start` is interrupted. */

const FORMER_VALUES_FILE = '.former-values.json';
/** By then the new values may have worked for so long that nobody expects the former ones back. */
const AGE_MS_MAX = HOUR_MS;

export interface FormerValues {
  /** The service's definition, as the platform has shown it. */
  readonly service: Values;
  /** The content of `marathon.json` or `dcos.json`. */
  readonly generated: Values;
}

const valuesSchema = z.record(z.string(), z.unknown());
const fileSchema = z.object({ atMs: z.number(), service: valuesSchema, generated: valuesSchema });

/** Returns `null` unless an interrupted start has lately left them. */
export async function readFormerValues(directory: string, clock: Clock): Promise<FormerValues | null> {
  const text = await readTextFile(path.join(directory, FORMER_VALUES_FILE)).catch(() => '');
  const { data: saved } = fileSchema.safeParse(jsonOf(text));
  return saved !== undefined && clock.wallMs() - saved.atMs < AGE_MS_MAX ? saved : null;
}

/** @param wayBackTo compares the directory with saved values, and returns the steps that install them */
export async function inspectFallback(
  directory: string,
  installed: FormerValues | null,
  wayBackTo: (saved: FormerValues) => WayBack,
  clock: Clock,
): Promise<Fallback | undefined> {
  if (installed === null) return undefined;

  const file = path.join(directory, FORMER_VALUES_FILE);
  const saved = await readFormerValues(directory, clock);

  return {
    saved: saved && wayBackTo(saved),
    save: optional(writeStep(file, jsonText({ atMs: clock.wallMs(), ...installed }))),
    forget: optional(removeStep(file)),
  };
}

/** The directory may be read-only, which must not prevent a change. */
function optional({ text, run }: Step): Step {
  return { text, run: () => run().catch((error: unknown) => say(`warning: ${describeError(error)}`)) };
}
