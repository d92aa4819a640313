import ajv from 'ajv-draft-04';
import mustache from 'mustache';
import { appTemplate } from './app-template.ts';
import { configSchema } from './config-schema.ts';
import { type MarathonApp, marathonApp } from './marathon-app.ts';
import { describeProblems } from './schema-problems.ts';
import { type Downloads, resources } from './universe-files.ts';

/* Follows the steps of Cosmos, the DC/OS package manager: fill in the defaults, validate, render the template. */

type JsonObject = Readonly<Record<string, unknown>>;

/** Returns a function that renders a package's app, and throws an error with one line per problem in the options. */
export function rendererOf(
  schema: JsonObject,
  template: string,
): (options: JsonObject, resource: object) => unknown {
  const settings = {
    strict: false,
    allErrors: true,
    verbose: true,
    unicodeRegExp: false,
    validateSchema: false,
  };
  const validate = new ajv.default(settings).compile(schema);
  return (options, resource) => {
    const merged = merge(defaultsOf(schema), options);
    if (!validate(merged)) throw new Error(describeProblems(validate.errors ?? []));
    return JSON.parse(mustache.render(template, viewOf({ ...merged, resource }))) as unknown;
  };
}

const renderEtcd = rendererOf(configSchema(), appTemplate());

/** Returns the Marathon app for the user's options. Throws an error with one line per problem if they are invalid. */
export function render(options: unknown, downloads: Downloads): MarathonApp {
  if (!isObject(options))
    throw new Error('the options must be a JSON object, such as {"node": {"count": 5}}');
  return marathonApp.parse(renderEtcd(options, resources(downloads)));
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

function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
