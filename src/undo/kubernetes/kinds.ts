import KINDS from './api-kinds.json' with { type: 'json' };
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
  readonly hasStatus: boolean;
  /** Few clusters serve the others, so their names may mean a custom resource. */
  readonly isStable: boolean;
}

/** scripts/api-tables/write.ts generates all but those of the servers that are built into kube-apiserver. */
const TRAITS: Readonly<Record<string, string>> = {
  ...KINDS,
  APIService: 'cluster status stable',
  CustomResourceDefinition: 'cluster status stable',
};

/** Only kube-apiserver's own code has these. */
const SHORT_NAMES: Readonly<Record<string, string>> = {
  certificatesigningrequest: 'csr',
  configmap: 'cm',
  cronjob: 'cj',
  customresourcedefinition: 'crd',
  daemonset: 'ds',
  deployment: 'deploy',
  endpoints: 'ep',
  event: 'ev',
  horizontalpodautoscaler: 'hpa',
  ingress: 'ing',
  ipaddress: 'ip',
  limitrange: 'limits',
  namespace: 'ns',
  networkpolicy: 'netpol',
  node: 'no',
  persistentvolume: 'pv',
  persistentvolumeclaim: 'pvc',
  pod: 'po',
  poddisruptionbudget: 'pdb',
  priorityclass: 'pc',
  replicaset: 'rs',
  replicationcontroller: 'rc',
  resourcequota: 'quota',
  service: 'svc',
  serviceaccount: 'sa',
  statefulset: 'sts',
  storageclass: 'sc',
  volumeattributesclass: 'vac',
};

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

const BUILT_IN: readonly BuiltIn[] = Object.entries(TRAITS).map(([kind, traits]) => builtIn(kind, traits));
const BY_RESOURCE = new Map(BUILT_IN.map((kind) => [kind.resource, kind]));

function builtIn(kind: string, traits: string): BuiltIn {
  const singular = kind.toLowerCase();
  const plural = singular === 'endpoints' || singular.endsWith('parameters') ? singular : pluralOf(singular);
  return {
    resource: STORED_AS[singular] ?? plural,
    singular,
    plural,
    shortName: SHORT_NAMES[singular],
    isNamespaced: traits.includes('namespaced'),
    hasStatus: traits.includes('status'),
    isStable: traits.includes('stable'),
  };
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
