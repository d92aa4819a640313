import type { GivenScope } from '../../src/undo/history/history.ts';
import { parseObjectName } from '../../src/undo/kubernetes/names.ts';
import { at, object } from './kube-values.ts';
import { type Changes, MemoryCluster } from './memory-cluster.ts';

/* A cluster with the namespace `shop`, whose keys are given without Kubernetes' prefix. */

export const ALL = '/registry/';

export const below = (objects: Changes): Changes =>
  Object.fromEntries(Object.entries(objects).map(([path, value]) => [at(path), value]));
export const shopWith = (objects: Changes) =>
  MemoryCluster.with(below({ 'namespaces/shop': object('shop'), ...objects }));
export const short = (text: string): string => text.replaceAll(ALL, '');
/** The transactions and pauses of the undos. */
export const storyOf = ({ story }: MemoryCluster): string[] =>
  story.filter((step) => /^[-+\d]/.test(step)).map(short);

/** @param names as `--object` takes them */
export const objectScope = (...names: readonly string[]): GivenScope => ({
  kind: 'object',
  names: names.flatMap((name) => parseObjectName(name) ?? []),
  etcdPrefix: undefined,
});
