import { apiType } from './api-types.ts';
import { isJsonObject, type Json, type JsonObject, jsonText, objectsAt } from './exact-json.ts';
import { messageJson } from './protobuf-json.ts';

/* kube-apiserver stores some kinds in a version that it does not serve. */

/**
 * For one release after a kind has become stable, it is still stored as beta. `managedFields` show whether the stable
 * version was served. It is taken only if the same bytes mean the same in it.
 */
export function inStableVersion(stored: JsonObject, raw: Uint8Array): JsonObject {
  const { apiVersion: beta, kind } = stored;
  const apiVersion = typeof beta === 'string' ? beta.replace(/beta\d+$/, '') : beta;
  const wasServed = objectsAt(stored, 'metadata.managedFields').some(
    (entry) => entry['apiVersion'] === apiVersion,
  );
  if (apiVersion === beta || !wasServed) return stored;

  try {
    const fields = messageJson(raw, apiType([apiVersion, kind].join('.')), new Set());
    const stable = defined({ apiVersion: beta, kind, ...fields });
    return jsonText(stable) === jsonText(stored) ? defined({ ...stable, apiVersion }) : stored;
  } catch {
    return stored;
  }
}

export function asServed(object: JsonObject): JsonObject {
  const { apiVersion, spec } = object;
  if (apiVersion === 'apiregistration.k8s.io/v1beta1')
    return { ...object, apiVersion: 'apiregistration.k8s.io/v1' };
  if (apiVersion === 'apiextensions.k8s.io/v1beta1' && isJsonObject(spec))
    return { ...object, apiVersion: 'apiextensions.k8s.io/v1', spec: definitionSpec(spec) };

  // Protobuf has the kind only of the outermost object.
  if (apiVersion === 'apps/v1')
    for (const template of objectsAt(object, 'spec.volumeClaimTemplates'))
      Object.assign(template, { apiVersion: 'v1', kind: 'PersistentVolumeClaim' });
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
