import mustache from 'mustache';

/* Renders a package's app as Cosmos, the DC/OS package manager, does. */

export type JsonObject = Readonly<Record<string, unknown>>;

/** @param values the options with their defaults, and the package's `resource` */
export function renderTemplate(template: string, values: JsonObject): string {
  return mustache.render(template, viewOf(values));
}

/** Collects the defaults of a config.json. Sections without any default are left out. */
export function defaultsOf({ properties }: JsonObject): JsonObject {
  const entries = Object.entries((properties ?? {}) as Record<string, JsonObject>);
  return Object.fromEntries(
    entries.flatMap(([name, property]): [string, unknown][] => {
      if ('default' in property) return [[name, property['default']]];
      const inner = defaultsOf(property);
      return Object.keys(inner).length === 0 ? [] : [[name, inner]];
    }),
  );
}

export function merge(base: object, overrides: object): JsonObject {
  const merged = new Map<string, unknown>(Object.entries(base));
  for (const [name, value] of Object.entries(overrides)) {
    const earlier = merged.get(name);
    merged.set(name, isObject(earlier) && isObject(value) ? merge(earlier, value) : value);
  }
  return Object.fromEntries(merged);
}

/** Escapes strings for JSON. Numbers become strings, because Cosmos' renderer treats 0 as true. */
function viewOf(value: unknown): unknown {
  if (typeof value === 'string') return JSON.stringify(value).slice(1, -1);
  if (typeof value === 'number') return asJavaPrints(value);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, viewOf(inner)]));
}

/** Cosmos renders a fraction as a Java `double`, which has an exponent below 0.001 and from 10 million. */
function asJavaPrints(number: number): string {
  if (Number.isInteger(number)) return BigInt(number).toString();
  if (Math.abs(number) >= 1e-3 && Math.abs(number) < 1e7) return String(number);
  return number
    .toExponential()
    .replace(/^(-?\d)e/, '$1.0e')
    .replace(/e\+?/, 'E');
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
