import { validatorOf } from '../../src/runtime/dcos/package-schema.ts';
import {
  defaultsOf,
  isObject,
  type JsonObject,
  merge,
  renderTemplate,
} from '../../src/runtime/dcos/package-template.ts';
import { appTemplate } from './app-template.ts';
import { configSchema } from './config-schema.ts';
import { type MarathonApp, marathonApp } from './marathon-app.ts';
import { describeProblems } from './schema-problems.ts';
import { type Downloads, resources } from './universe-files.ts';

/* Follows the steps of Cosmos, the DC/OS package manager: fill in the defaults, validate, render the template. */

/** Returns a function that renders a package's app, and throws an error with one line per problem in the options. */
export function rendererOf(
  schema: JsonObject,
  template: string,
): (options: JsonObject, resource: object) => unknown {
  const validate = validatorOf(schema);
  return (options, resource) => {
    const merged = merge(defaultsOf(schema), options);
    const errors = validate(merged);
    if (errors.length > 0) throw new Error(describeProblems(errors));
    return JSON.parse(renderTemplate(template, { ...merged, resource })) as unknown;
  };
}

const renderEtcd = rendererOf(configSchema(), appTemplate());

/** Returns the Marathon app for the user's options. Throws an error with one line per problem if they are invalid. */
export function render(options: unknown, downloads: Downloads): MarathonApp {
  if (!isObject(options))
    throw new Error('the options must be a JSON object, such as {"node": {"count": 5}}');
  return marathonApp.parse(renderEtcd(options, resources(downloads)));
}
