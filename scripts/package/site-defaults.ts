import { partOf } from '../../src/install/setup/marathon.ts';
import { settingsOf, shownValue } from '../../src/install/start/changes.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { forbid, has } from './config-schema.ts';
import { type JsonSchema, splitKey } from './json-schema.ts';
import { renamedTo } from './old-keys.ts';

/* Makes a site's options the defaults of a package, so that `dcos package install` needs none. */

/** The options of each package, by its name. */
export type SiteOptions = Readonly<Record<string, JsonObject>>;

/** Lists the keys whose values may hold a secret. Everybody can read a repository, so they stay out of it. */
export function privateKeysOf(options: JsonObject): readonly string[] {
  return Object.entries(settingsOf(options))
    .filter(([key, value]) => value !== '' && shownValue(key, value) !== value)
    .map(([key]) => key);
}

/** A private value is required instead, so that no install goes without it unnoticed. */
export function withSiteDefaults(schema: JsonSchema, options: JsonObject): JsonSchema {
  const privateKeys = privateKeysOf(options);

  let result = schema;
  for (const key of Object.keys(settingsOf(options))) {
    const [sectionName, name] = splitKey(key);
    const section = partOf(partOf(result, 'properties'), sectionName);
    const property = partOf(partOf(section, 'properties'), name);
    if (!('type' in property)) throw new Error(`the package has no option ${key}`);

    const isPrivate = privateKeys.includes(key);
    const value = isPrivate ? undefined : partOf(options, sectionName)[name];
    const required = [...new Set([section['required'] ?? [], name].flat())];
    const changed = {
      properties: { [name]: { ...admittingEmpty(property), default: value } },
      ...(isPrivate && { required }),
    };
    result = merge(result, { properties: { [sectionName]: changed } });
  }
  return JSON.parse(JSON.stringify(result));
}

/** Cosmos has no way to unset an option that has a default, so the empty string must do that for every type. */
function admittingEmpty(property: JsonSchema): JsonSchema {
  if ('default' in property || 'maxLength' in property) return property;

  const { type, enum: values } = property;
  return {
    ...property,
    ...(type !== 'string' && { type: [type, 'string'], maxLength: 0 }),
    ...(Array.isArray(values) && { enum: [...new Set([...values, ''])] }),
  };
}

const ORDER_KEY_PLACE = ['secrets_directory', 'order_key_secret', 'order_key_fingerprint'];

/** Lets Cosmos refuse a service of another name that would get this site's keys, and with them its archive. */
export function withOwnName(schema: JsonSchema, options: JsonObject): JsonSchema {
  const name = String(partOf(options, 'service')['name']).replace(/^\//, '');
  const hasOtherName = ['service.name', renamedTo('service.name')?.old ?? []]
    .flat()
    .map((key) => has(key, { not: { enum: [name, `/${name}`, ''] } }));
  const hasOwnKeys = Object.entries(partOf(options, 'scheduler'))
    .filter(([key]) => ORDER_KEY_PLACE.includes(key))
    .map(([key, value]) => has(`scheduler.${key}`, { enum: [value] }));

  const rule = forbid(
    `This package has the keys and backups of the service ${name}. Install another with etcd-mesos init and start.`,
    { allOf: [{ anyOf: hasOtherName }, ...hasOwnKeys] },
  );
  return { ...schema, allOf: [schema['allOf'] ?? [], rule].flat() };
}
