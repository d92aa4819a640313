import path from 'node:path';
import { type KeySet, readKeySets, saveKeySets } from '../../src/install/keys/key-sets.ts';

/* A configuration directory can have several Kubernetes on its etcd. A build prepares one of them. */

export const USUAL_NAME = 'kubernetes';

export interface KubernetesChoice {
  /** The ID of the control plane's app, without its leading slash. */
  readonly name: string;
  /** The directory of its keys and options files. */
  readonly secrets: string;
}

/** Without a name, this is the directory's first Kubernetes, whose options are the packages' defaults. */
export async function chooseKubernetes(
  directory: string,
  given: { readonly name?: string | undefined; readonly secrets?: string | undefined } = {},
): Promise<KubernetesChoice> {
  if (given.name !== undefined && !/^[a-z][a-z0-9-]*[a-z0-9]$/.test(given.name))
    throw new Error('--kubernetes-name takes lower-case letters, digits and dashes, such as blue');

  const known = (await readKeySets(directory)).filter(({ app, service }) => app === service);
  const name = given.name ?? known[0]?.service.slice(1) ?? USUAL_NAME;
  const usual = path.join(directory, name === USUAL_NAME ? name : `${USUAL_NAME}-${name}`);
  const secrets = given.secrets ?? known.find(({ service }) => service === `/${name}`)?.from ?? usual;

  const other = known.find(({ service, from }) => from === secrets && service !== `/${name}`);
  if (other === undefined) return { name, secrets };
  throw new Error(`${secrets} has the keys of ${other.service}, not of /${name}. Leave out --secrets.`);
}

/** Replaces the list of this Kubernetes' keys, and keeps its place among the others. */
export async function saveKeysOf(name: string, directory: string, sets: readonly KeySet[]): Promise<void> {
  const byService = Map.groupBy(await readKeySets(directory), ({ service }) => service);
  byService.set(`/${name}`, [...sets]);

  await saveKeySets(directory, [...byService.values()].flat());
}
