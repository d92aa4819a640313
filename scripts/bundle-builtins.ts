import type { Plugin } from 'esbuild';

/**
 * Loads Node's built-in modules without `import`. An import evaluates every lazy property of the module. For example,
 * importing `node:http` loads a WebSocket client. Avoiding this saves about 60 ms on every start.
 */
export const lazyBuiltins: Plugin = {
  name: 'lazy-builtins',
  setup(build) {
    build.onResolve({ filter: /^(node:.*|http2?|https|stream|crypto|fs|util)$/ }, ({ path, kind }) =>
      kind === 'import-statement'
        ? { path, namespace: 'builtin', sideEffects: false }
        : { path, external: true },
    );
    build.onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = require(${JSON.stringify(path)});`,
    }));
  },
};
