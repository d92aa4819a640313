import type { ErrorObject } from 'ajv';
import ajv from 'ajv-draft-04';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { excerpt } from '../../base/printable-text.ts';
import { OPTION_KEYS, optionSpec } from '../../protocol/options/options.ts';
import { defaultsOf, isObject, type JsonObject, merge } from './package-template.ts';
import { createPackageWording } from './package-wording.ts';

/* Checks options against a package's config.json, as Cosmos does. */

/** Returns a function that lists what is wrong with options that include the defaults. */
export function validatorOf(schema: JsonObject): (values: JsonObject) => readonly ErrorObject[] {
  const settings = {
    strict: false,
    allErrors: true,
    verbose: true,
    unicodeRegExp: false,
    validateSchema: false,
  };
  const validate = new ajv.default(settings).compile(schema);
  return (values) => (validate(values) ? [] : (validate.errors ?? []));
}

/**
 * Returns one line for each key that is refused. Broken rules about several keys are reported only if every value is
 * valid, because a value of the wrong type also breaks unrelated rules.
 */
export function problemLines(
  errors: readonly ErrorObject[],
  describe: (key: string, error: ErrorObject) => string,
): readonly string[] {
  const lines = new Map<string, string>();
  for (const error of errors.filter(({ schemaPath }) => !schemaPath.startsWith('#/allOf/'))) {
    const path = error.instancePath.split('/').slice(1);
    if (error.keyword === 'additionalProperties') path.push(String(error.params['additionalProperty']));
    const key = path.join('.');
    if (!lines.has(key)) lines.set(key, describe(key, error));
  }
  if (lines.size > 0) return [...lines.values()];

  // Such a rule demands a property that is named like its message.
  const rules = errors.filter(({ keyword }) => keyword === 'required');
  return rules.map(({ params }) => String(params['missingProperty']));
}

export function describeValue(key: string, value: unknown): string {
  if (/token|secret/.test(key)) return 'invalid';
  if (Array.isArray(value)) return 'an array';
  if (isObject(value)) return 'an object';
  return excerpt(JSON.stringify(typeof value === 'string' ? hideCredentials(value) : value));
}

/** Says why Cosmos would refuse the options of a directory, and names the scheduler's option behind each key. */
export function describeViolations(
  schema: JsonObject,
  options: JsonObject,
  template: string,
): readonly string[] {
  const errors = validatorOf(schema)(merge(defaultsOf(schema), JSON.parse(JSON.stringify(options))));
  if (errors.length === 0) return [];

  const { nameOption } = createPackageWording(template);
  return problemLines(errors, (key, { keyword, data, message, schema: allowed, parentSchema }) => {
    const option = OPTION_KEYS.find((one) => nameOption(one) === key);
    const name = option === undefined ? excerpt(key) : `${key} (--${optionSpec(option).name})`;
    if (keyword === 'additionalProperties') return `the DC/OS package has no option ${name}`;

    const refusal = `${name} is ${describeValue(key, data)}, which the DC/OS package refuses`;
    if (keyword === 'enum') return `${refusal}: it must be one of ${JSON.stringify(allowed)}`;
    return keyword === 'pattern'
      ? `${refusal}. ${parentSchema?.['description'] ?? ''}`
      : `${refusal}: it ${message}`;
  });
}
