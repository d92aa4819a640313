import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { OptionsError, resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';

/** Returns `null` for options that a scheduler refuses, because the start that corrects them must go on. */
export function installedOptionsOf(inputs: Partial<OptionInputs>): SchedulerOptions | null {
  try {
    return resolveOptions({ argv: [], environment: {}, file: null, ...inputs }).options;
  } catch (error) {
    if (error instanceof OptionsError) return null;
    throw error;
  }
}
