import type { ValueSchema } from '../../src/protocol/options/option-kinds.ts';

export type Scalar = string | number | boolean;

/** A JSON Schema in draft 4, the version that Cosmos uses. */
export type JsonSchema = Readonly<Record<string, unknown>>;

/** The schema of one package option. */
export interface Property extends Omit<ValueSchema, 'unit'> {
  readonly description: string;
  readonly default?: Scalar;
  /** Selects a special input field in the DC/OS web interface. */
  readonly media?: { readonly type: string };
}

/** Properties by package key, such as `node.count`. */
export type Properties = Readonly<Record<string, Property>>;

export function splitKey(key: string): readonly [section: string, name: string] {
  const [section = '', name = ''] = key.split('.');
  return [section, name];
}

export function secretProperty(content: string): Property {
  return {
    description: `Name of the secret with ${content}.`,
    type: 'string',
    pattern: '^/?[\\w-][\\w.-]*(/[\\w-][\\w.-]*)*$',
    media: { type: 'application/x-secret+string' },
  };
}
