import { registerHooks } from 'node:module';

/* The suite `format-1` lets the program write through `writers.ts`, so that its readers get archives of format 1. */

const WRITERS = new URL('writers.ts', import.meta.url).href;
const REPLACED = /\/src\/backup\/(format\/segment|log\/full-data|log\/written-format)\.ts$/;

registerHooks({
  resolve: (specifier, context, resolveNext) => {
    const resolved = resolveNext(specifier, context);
    const isReplaced = REPLACED.test(resolved.url) && context.parentURL !== WRITERS;
    return isReplaced ? { ...resolved, url: WRITERS } : resolved;
  },
});
