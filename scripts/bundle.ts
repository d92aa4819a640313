import type { BuildOptions } from 'esbuild';
import { lazyBuiltins } from './bundle-builtins.ts';
import { etcd3Protocol } from './bundle-etcd3.ts';

/** Defines `require` in the ES module bundle. Bundled CommonJS code needs it to load Node's built-in modules. */
const REQUIRE_FOR_COMMONJS = [
  "import { createRequire as __createRequire } from 'node:module';",
  'const require = __createRequire(import.meta.url);',
].join('\n');

/** The esbuild options for a self-contained bundle. */
export const BUNDLE = {
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node22.22',
  legalComments: 'external',
  banner: { js: REQUIRE_FOR_COMMONJS },
  plugins: [lazyBuiltins, etcd3Protocol],
  logLevel: 'warning',
} as const satisfies BuildOptions;
