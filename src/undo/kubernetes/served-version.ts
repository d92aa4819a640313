import { isJsonObject, type Json, type JsonObject, objectsAt } from './exact-json.ts';

/* kube-apiserver stores two kinds in a version that it does not serve. All others are shown as they were stored. */

export function asServed(object: JsonObject): JsonObject {
  const { apiVersion, spec } = object;
  if (apiVersion === 'apiregistration.k8s.io/v1beta1')
    return { ...object, apiVersion: 'apiregistration.k8s.io/v1' };
  if (apiVersion === 'apiextensions.k8s.io/v1beta1' && isJsonObject(spec))
    return { ...object, apiVersion: 'apiextensions.k8s.io/v1', spec: definitionSpec(spec) };
  return object;
}

/** v1beta1 has at the top what all versions have in common. */
function definitionSpec(stored: JsonObject): JsonObject {
  const {
    version: _,
    validation,
    subresources,
    additionalPrinterColumns,
    selectableFields,
    ...rest
  } = stored;
  const { preserveUnknownFields, conversion, ...spec } = rest;
  const common = { schema: validation, subresources, additionalPrinterColumns, selectableFields };

  const versions = objectsAt(stored, 'versions').map((version) => defined({ ...common, ...version }));
  for (const column of objectsAt({ versions }, 'versions.additionalPrinterColumns')) {
    column['jsonPath'] ??= column['JSONPath'] ?? '';
    delete column['JSONPath'];
  }

  return defined({
    ...spec,
    versions,
    preserveUnknownFields: preserveUnknownFields || undefined,
    conversion: isJsonObject(conversion) ? conversionOf(conversion) : undefined,
  });
}

function conversionOf(stored: JsonObject): JsonObject {
  const { webhookClientConfig: clientConfig, conversionReviewVersions, ...rest } = stored;
  const webhook = defined({ clientConfig, conversionReviewVersions });
  return Object.keys(webhook).length === 0 ? rest : { ...rest, webhook };
}

function defined(fields: Readonly<Record<string, Json | undefined>>): JsonObject {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as JsonObject;
}
