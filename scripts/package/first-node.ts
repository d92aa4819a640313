import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { DEFINITION_VARIABLE, firstNodeIdOf } from '../../src/runtime/kubernetes/first-node-app.ts';

/* The package kubernetes gets its first node from the files of kubernetes-node, so a node is described only once. */

type Files = Readonly<Record<string, string>>;

interface Config {
  readonly properties: Readonly<
    Record<string, { readonly properties: Readonly<Record<string, JsonObject>> }>
  >;
}

/** The options of kubernetes-node that the control plane decides, or has a form of its own for. */
const LEFT_OUT = ['name', 'control-plane', 'instances', 'hostname-pattern'];
/** Cosmos escapes a value once, but here it stands in a JSON text inside a JSON text. */
const NEEDS_NO_ESCAPE = '^[^"\\\\\\t\\n\\r]*$';

/** Adds the section `node` to the control plane's options, and the node's app to its variables. */
export function withFirstNode(controlPlane: Files, node: Files): Files {
  const config = JSON.parse(controlPlane['config.json'] ?? '') as JsonObject;
  const section = { properties: { node: { properties: optionsOf(node) } } };
  const template = controlPlane['marathon.json.mustache'] ?? '';
  // A package that was built without Kubernetes' programs has no node to download.
  const ifPublished = `{{#resource.assets.uris.node}}${templateOf(node)}{{/resource.assets.uris.node}}`;
  const app = JSON.stringify(`{{#node.enabled}}${ifPublished}{{/node.enabled}}`);

  return {
    ...controlPlane,
    'config.json': `${JSON.stringify(merge(config, section), null, 2)}\n`,
    'marathon.json.mustache': replaceAll(template, [
      [`"${DEFINITION_VARIABLE}": ""`, `"${DEFINITION_VARIABLE}": ${app}`],
    ]),
  };
}

function optionsOf(node: Files): JsonObject {
  const { properties } = JSON.parse(node['config.json'] ?? '') as Config;
  const options = {
    ...properties['node']?.properties,
    'mesos-master': properties['mesos']?.properties['master'] ?? {},
  };

  return Object.fromEntries(
    Object.entries(options)
      .filter(([name]) => !LEFT_OUT.includes(name))
      .map(([name, option]: [string, JsonObject]) => [
        name,
        option['type'] === 'string' ? { ...option, allOf: [{ pattern: NEEDS_NO_ESCAPE }] } : option,
      ]),
  );
}

function templateOf(node: Files): string {
  return replaceAll((node['marathon.json.mustache'] ?? '').replaceAll(/\n\s*/g, ' '), [
    ['{{{node.name}}}', firstNodeIdOf('{{{kubernetes.name}}}')],
    ['{{{node.control-plane}}}', '{{{kubernetes.name}}}'],
    ['{{{mesos.master}}}', '{{{node.mesos-master}}}'],
    ['{{{node.instances}}}{{^node.instances}}1{{/node.instances}}', '1'],
    ['{{#node.instances}}.5{{/node.instances}}', ''],
    ['["hostname", "LIKE", "{{{node.hostname-pattern}}}"],', ''],
    ['"env": {', '"env": {"KUBE_MARATHON_URL": "{{{mesos.marathon}}}",'],
  ]);
}

function replaceAll(template: string, replacements: readonly (readonly [string, string])[]): string {
  let result = template;
  for (const [old, text] of replacements) {
    if (!result.includes(old)) throw new Error(`the template of a Kubernetes package lacks ${old}`);
    result = result.replaceAll(old, () => text);
  }
  return result;
}
