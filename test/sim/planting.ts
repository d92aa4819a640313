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
    const isMissing = (name: string) =>
      !new RegExp(`^(export )?(async )?function\\*? ${name}\\b`, 'm').test(source);
    return Object.keys(functions)
      .filter(isMissing)
      .map((name) => `${file} has no function ${name}`);
  });
}

/**
 * Disables the scheduler's own decision checks, which would reject most bad decisions. The simulation must detect a
 * planted bug without their help.
 */
const NO_GUARD: Mutant['replace'] = {
  'src/reconcile/decision-checks.ts': { violationOf: () => () => null },
};

/** The functions that are replaced in this process, by module and name. */
export let planted: Mutant['replace'] = {};

/**
 * Plants a bug in this process. Must be called before the affected modules are imported. Each function is reassigned by
 * a line appended to its module, so importers also see the replacement. Throws if a function does not exist.
 * @returns a function that lists the affected files that have not been loaded yet.
 */
export function plant(mutant: Mutant): () => readonly string[] {
  const problems = missingFunctions(mutant);
  if (problems.length > 0) throw new Error(`${mutant.name} does not apply: ${problems.join('; ')}`);
  planted = { ...NO_GUARD, ...mutant.replace };
  const notLoaded = new Map(Object.entries(planted));
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      const file = url.startsWith('file:') ? path.relative(ROOT, fileURLToPath(url)) : '';
      const functions = notLoaded.get(file);
      if (functions === undefined) return loaded;
      notLoaded.delete(file);
      const lines = [
        String(loaded.source),
        `import { planted } from '${import.meta.url}';`,
        ...Object.keys(functions).map((name) => `${name} = planted['${file}'].${name}(${name});`),
      ];
      return { ...loaded, source: lines.join('\n') };
    },
  });
  return () => [...notLoaded.keys()];
}

/** Throws if there is no planted bug of that name. */
export function mutantNamed(name: string): Mutant {
  const mutant = MUTANTS.find((known) => known.name === name);
  if (mutant === undefined) throw new Error(`there is no planted bug ${name}`);
  return mutant;
}
