import { findOption } from '../../src/protocol/options/option-names.ts';
import { OptionsError, resolveOptions } from '../../src/protocol/options/option-sources.ts';
import { optionSpec } from '../../src/protocol/options/options.ts';
import { RENAMED_KEYS } from './old-keys.ts';
import { inPackageTerms } from './properties.ts';
import { render } from './render.ts';
import { EXAMPLE_DOWNLOADS } from './universe-files.ts';

/** Validates package options as Cosmos and then the scheduler would. Returns the warnings, or throws the problems. */
export function checkOptions(options: unknown): readonly string[] {
  const { env } = render(options, EXAMPLE_DOWNLOADS);
  try {
    return resolveOptions({ argv: [], environment: env, file: null }).warnings.map(reword);
  } catch (error) {
    if (!(error instanceof OptionsError)) throw error;
    throw new Error(reword(`${error.message}\n${error.hint}`));
  }
}

/** Replaces flags and environment variables with package keys. */
function reword(message: string): string {
  const withFlags = message
    .replaceAll(/ \(--\S+ is set by .*\)$/gm, '')
    .replaceAll(/ETCD_MESOS_\w+ or /g, '')
    .replaceAll(/\b[A-Z]+(_[A-Z0-9]+)+\b/g, (name) => {
      const old = RENAMED_KEYS.find(({ variable }) => variable === name)?.old;
      const found = findOption('environment', name);
      return old ?? (found === null ? name : `--${optionSpec(found.option).name}`);
    });
  return inPackageTerms(withFlags);
}
