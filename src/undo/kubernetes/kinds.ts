import type { ObjectKey } from './keys.ts';
import { API_SERVICES, DEFINITIONS, ENDPOINTS, NODES, SERVICES } from './types.ts';

/* What kubectl calls the resources that appear in keys. */

export interface Kind {
  /** As in a key. */
  readonly resource: string;
  /** For a custom resource this is the plural too, because only its definition has the singular. */
  readonly singular: string;
  readonly plural: string;
}

interface BuiltIn extends Kind {
  readonly shortName: string | undefined;
  readonly isNamespaced: boolean;
  /** In protobuf the status is field 3, where the other kinds have data. */
  readonly hasStatus: boolean;
}

/** Each is the singular, and then the short name if there is one. */
const NAMESPACED_WITH_STATUS = [
  'cronjob cj',
  'daemonset ds',
  'deployment deploy',
  'horizontalpodautoscaler hpa',
  'ingress ing',
  'job',
  'persistentvolumeclaim pvc',
  'pod po',
  'poddisruptionbudget pdb',
  'replicaset rs',
  'replicationcontroller rc',
  'resourceclaim',
  'resourcequota quota',
  'service svc',
  'statefulset sts',
];
const NAMESPACED = [
  'configmap cm',
  'controllerrevision',
  'csistoragecapacity',
  'endpoints ep',
  'endpointslice',
  'event ev',
  'lease',
  'limitrange limits',
  'networkpolicy netpol',
  'podtemplate',
  'resourceclaimtemplate',
  'role',
  'rolebinding',
  'secret',
  'serviceaccount sa',
];
const CLUSTER_WIDE_WITH_STATUS = [
  'apiservice',
  'certificatesigningrequest csr',
  'customresourcedefinition crd',
  'flowschema',
  'namespace ns',
  'node no',
  'persistentvolume pv',
  'prioritylevelconfiguration',
  'servicecidr',
  'validatingadmissionpolicy',
  'volumeattachment',
];
const CLUSTER_WIDE = [
  'clusterrole',
  'clusterrolebinding',
  'csidriver',
  'csinode',
  'deviceclass',
  'ingressclass',
  'ipaddress ip',
  'mutatingadmissionpolicy',
  'mutatingadmissionpolicybinding',
  'mutatingwebhookconfiguration',
  'priorityclass pc',
  'resourceslice',
  'runtimeclass',
  'storageclass sc',
  'validatingadmissionpolicybinding',
  'validatingwebhookconfiguration',
  'volumeattributesclass vac',
];

/** The resources whose keys do not have their plural. */
const STORED_AS: Readonly<Record<string, string>> = {
  apiservice: API_SERVICES,
  customresourcedefinition: DEFINITIONS,
  endpoints: ENDPOINTS,
  ingress: 'ingress',
  node: NODES,
  replicationcontroller: 'controllers',
  service: SERVICES,
};

const BUILT_IN: readonly BuiltIn[] = [
  ...NAMESPACED_WITH_STATUS.map((names) => builtIn(names, { isNamespaced: true, hasStatus: true })),
  ...NAMESPACED.map((names) => builtIn(names, { isNamespaced: true, hasStatus: false })),
  ...CLUSTER_WIDE_WITH_STATUS.map((names) => builtIn(names, { isNamespaced: false, hasStatus: true })),
  ...CLUSTER_WIDE.map((names) => builtIn(names, { isNamespaced: false, hasStatus: false })),
];
const BY_RESOURCE = new Map(BUILT_IN.map((kind) => [kind.resource, kind]));

function builtIn(names: string, traits: Pick<BuiltIn, 'isNamespaced' | 'hasStatus'>): BuiltIn {
  const [singular = '', shortName] = names.split(' ');
  const plural = singular === 'endpoints' ? singular : pluralOf(singular);
  return { resource: STORED_AS[singular] ?? plural, singular, plural, shortName, ...traits };
}

export function pluralOf(singular: string): string {
  if (/(s|x|ch|sh)$/.test(singular)) return `${singular}es`;
  return /[^aeiou]y$/.test(singular) ? `${singular.slice(0, -1)}ies` : `${singular}s`;
}

/** Finds one of Kubernetes' own kinds by its singular, plural or short name. */
export function findBuiltIn(word: string): BuiltIn | undefined {
  return BUILT_IN.find(({ singular, plural, shortName }) =>
    [singular, plural, shortName, `${shortName}s`].includes(word),
  );
}

/** Returns `null` if kubectl has no such resource, so that the key may be another program's. */
export function findKind(resource: string): Kind | null {
  const known = BY_RESOURCE.get(resource);
  if (known !== undefined) return known;

  const [group = '', plural, more] = resource.split('/');
  if (plural === undefined || more !== undefined || !group.includes('.')) return null;
  return { resource, singular: `${plural}.${group}`, plural: `${plural}.${group}` };
}

/** A custom resource is taken to have one. */
export function hasStatus({ resource }: ObjectKey): boolean {
  return BY_RESOURCE.get(resource)?.hasStatus ?? true;
}
