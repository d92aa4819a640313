import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { JsonSchema } from '../../scripts/package/json-schema.ts';

/** Reads a schema that was copied from the public Universe. */
export function universeSchema(name: string): JsonSchema {
  return JSON.parse(
    readFileSync(path.join(import.meta.dirname, '../data/universe', name), 'utf8'),
  ) as JsonSchema;
}
