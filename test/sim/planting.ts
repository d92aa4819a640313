import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Mutant } from './mutant.ts';
import { MUTANTS } from './mutants.ts';

const ROOT = path.resolve(import.meta.dirname, '../..');

/** Returns an error message for each function that the bug should replace but that does not exist. */
export function missingFunctions({ replace }: Mutant): readonly string[] {
  return Object.entries(replace).flatMap(([file, functions]) => {
    const source = readFileSync(path.join(ROOT, file), 'utf8');
    return Object.keys(functions)
      .filter((name) => !declares(source, name))
      .map((name) => `${file} has no function ${name}`);
  });
}

function declares(source: string, name: string): boolean {
  return new RegExp(`^(export )?(async )?function\\*? ${name}\\b`, 'm').test(source);
}

/**
 * Disables the scheduler's own decision checks, which would reject most bad decisions. The simulation must detect a
 * planted bug without their help.
 */
const NO_GUARD: Mutant['replace'] = {
  'src/reconcile/decision-checks.ts': { violationOf: () => () => null },
};

type AnyFunction = (...args: unknown[]) => unknown;

/** The functions that a bug can replace in this process, by module and name. */
const sites = new Map<string, { readonly original: AnyFunction; current: AnyFunction }>();

/**
 * Lets {@link plant} switch between bugs, so that one process, loaded and compiled once, can try them all. Must be
 * called before the affected modules are imported. Each function that some bug replaces is reassigned by a line
 * appended to its module, so importers also see the replacement.
 */
export function preparePlanting(): void {
  const replaced = [NO_GUARD, ...MUTANTS.map(({ replace }) => replace)].flatMap((one) => Object.entries(one));
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      const loadedFile = url.startsWith('file:') ? path.relative(ROOT, fileURLToPath(url)) : '';
      const names = new Set(
        replaced.flatMap(([file, functions]) => (file === loadedFile ? Object.keys(functions) : [])),
      );
      if (names.size === 0) return loaded;
      const source = String(loaded.source);
      const lines = [...names]
        .filter((name) => declares(source, name))
        .map((name) => `${name} = replaceable('${loadedFile} ${name}', ${name});`);
      return {
        ...loaded,
        source: [source, `import { replaceable } from '${import.meta.url}';`, ...lines].join('\n'),
      };
    },
  });
}

/** Called by the lines that {@link preparePlanting} appends. */
export function replaceable(key: string, original: AnyFunction): AnyFunction {
  const site = { original, current: original };
  sites.set(key, site);
  return (...args) => site.current(...args);
}

/** Makes this the only bug in this process, or none if `name` is `null`. Throws if the bug does not fit the code. */
export function plant(name: string | null): void {
  for (const site of sites.values()) site.current = site.original;
  if (name === null) return;
  for (const [file, functions] of Object.entries({ ...NO_GUARD, ...mutantNamed(name).replace })) {
    for (const [target, replace] of Object.entries<unknown>(functions)) {
      const site = sites.get(`${file} ${target}`);
      if (site === undefined)
        throw new Error(`${name} does not apply: ${file} is not loaded, or has no function ${target}`);
      site.current = (replace as (original: AnyFunction) => AnyFunction)(site.original);
    }
  }
}

/** Throws if there is no planted bug of that name. */
function mutantNamed(name: string): Mutant {
  const mutant = MUTANTS.find((known) => known.name === name);
  if (mutant === undefined) throw new Error(`there is no planted bug ${name}`);
  return mutant;
}
