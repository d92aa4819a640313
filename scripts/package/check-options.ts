import { readAppOptions } from '../../src/runtime/dcos/app-options.ts';
import { appTemplate } from './app-template.ts';
import { render } from './render.ts';
import { EXAMPLE_DOWNLOADS, NEEDS_SECRET_STORE } from './universe-files.ts';

/** Validates package options as Cosmos and then the scheduler would. Returns the warnings, or throws the problems. */
export function checkOptions(options: unknown): readonly string[] {
  const read = readAppOptions(render(options, EXAMPLE_DOWNLOADS).env, appTemplate());
  if ('problems' in read) throw new Error(read.problems);
  return read.warnings;
}

/** Returns a note if the options work only on DC/OS Enterprise. */
export function secretStoreNotes(options: unknown): readonly string[] {
  return Object.keys(render(options, EXAMPLE_DOWNLOADS).secrets).length === 0
    ? []
    : [`note: ${NEEDS_SECRET_STORE}`];
}
