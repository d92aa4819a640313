import path from 'node:path';
import type { KeySet } from '../../src/install/keys/key-sets.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import { SHARED_USER } from '../../src/protocol/member-user.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { nodeIdsOf } from '../../src/runtime/kubernetes/first-node-app.ts';
import { type KubernetesApp, renderKubernetes, renderKubernetesNode } from './kubernetes-app.ts';

/* Which keys the apps of Kubernetes need, and on which agents. */

/** @param secrets the directory that make-secrets.sh has filled */
export function keySetsOf(secrets: string, controlPlane: JsonObject, node: JsonObject): readonly KeySet[] {
  const withToken = merge(controlPlane, { kubernetes: { 'etcd-tls': true } });
  const ofControlPlane = keySetOf(secrets, 'kubernetes', withToken, renderKubernetes);
  const ofNodes = keySetOf(path.join(secrets, 'node'), 'node', node, renderKubernetesNode);

  const service = ofControlPlane.app;
  const settings = settingsOf(controlPlane);
  const onAgents = settings['node.secrets-directory'] || null;
  const ofOwnNodes = nodeIdsOf(service).map((app): Omit<KeySet, 'service'> => {
    const folder = settings['node.secrets-path'] || app.slice(1);
    return {
      ...ofNodes,
      app,
      onAgents,
      hostPattern: settings['node.hostname-pattern'] ?? '',
      files: ofNodes.files.map(({ file, secret }) => ({
        file,
        secret: `${folder}/${path.basename(secret)}`,
      })),
    };
  });

  // Both kinds of node usually read one folder. Only in a secret store does each app have its own.
  const isCovered = onAgents !== null && onAgents === ofNodes.onAgents && !ofNodes.hostPattern;
  const isShared = onAgents !== null || Boolean(settings['node.secrets-path']);
  const further = isCovered ? [] : ofOwnNodes.slice(0, isShared ? 1 : undefined);
  return [ofControlPlane, ofNodes, ...further].map((set) => ({ ...set, service }));
}

function keySetOf(
  from: string,
  section: string,
  options: JsonObject,
  render: (options: JsonObject) => KubernetesApp,
): Omit<KeySet, 'service'> {
  const settings = settingsOf(options[section]);
  const onAgents = settings['secrets-directory'] || null;
  // Only an app that reads the store lists its files.
  const { id, user, container, secrets } = render(merge(options, { [section]: { 'secrets-directory': '' } }));
  if (onAgents !== null && user === SHARED_USER)
    throw new Error(
      `every task of ${user} could read the keys in ${onAgents}; choose another ${section}.user`,
    );

  return {
    app: path.posix.join('/', id),
    from,
    onAgents,
    user,
    hostPattern: settings['hostname-pattern'] ?? '',
    files: container.volumes.map(({ containerPath, secret = '' }) => ({
      file: path.basename(containerPath),
      secret: secrets[secret]?.source ?? '',
    })),
    identity: 'ca.crt',
  };
}
