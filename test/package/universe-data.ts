import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'vitest';
import type { JsonSchema } from '../../scripts/package/json-schema.ts';
import { skipUnless } from '../needs.ts';

/**
 * Reads a file of the public Universe from UNIVERSE_DIR, or skips the test if that variable is not set. The directory
 * holds the Universe's `repo/meta/schema/` as `schema/`, and each `repo/packages/E/etcd/N/config.json` as `config-N.json`.
 */
export function universeSchema(context: TestContext, name: string): JsonSchema {
  const directory = process.env['UNIVERSE_DIR'] ?? '';
  skipUnless(context, directory !== '', 'UNIVERSE_DIR, with the files of the public DC/OS Universe');
  return JSON.parse(readFileSync(path.join(directory, name), 'utf8')) as JsonSchema;
}
