import path from 'node:path';
import { describeError } from '../../src/base/errors.ts';
import { attachedCluster, findAgents, hostOf, listAgents, patternOf } from '../../src/install/keys/agents.ts';
import type { KeySet } from '../../src/install/keys/key-sets.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import { SHARED_USER } from '../../src/protocol/member-user.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { firstNodeIdOf } from '../../src/runtime/kubernetes/first-node-app.ts';
import { type KubernetesApp, renderKubernetes, renderKubernetesNode } from './kubernetes-app.ts';

/* Which keys the apps of Kubernetes need, and on which agents. */

/** @param secrets the directory that make-secrets.sh has filled */
export function keySetsOf(secrets: string, controlPlane: JsonObject, node: JsonObject): readonly KeySet[] {
  const withToken = merge(controlPlane, { kubernetes: { 'etcd-tls': true } });
  const ofControlPlane = keySetOf(secrets, 'kubernetes', withToken, renderKubernetes);
  const ofNodes = keySetOf(path.join(secrets, 'node'), 'node', node, renderKubernetesNode);

  const service = ofControlPlane.app;
  const firstNode = firstNodeIdOf(service);
  const settings = settingsOf(controlPlane);
  const folder = settings['node.secrets-path'] || firstNode.slice(1);
  const ofFirstNode: Omit<KeySet, 'service'> = {
    ...ofNodes,
    app: firstNode,
    onAgents: settings['node.secrets-directory'] || null,
    hostPattern: settings['node.hostname-pattern'] ?? '',
    files: ofNodes.files.map(({ file, secret }) => ({ file, secret: `${folder}/${path.basename(secret)}` })),
  };

  // Both kinds of node usually read one folder.
  const isCovered =
    ofNodes.onAgents !== null && ofNodes.onAgents === ofFirstNode.onAgents && !ofNodes.hostPattern;
  return [ofControlPlane, ofNodes, ...(isCovered ? [] : [ofFirstNode])].map((set) => ({ ...set, service }));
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

/**
 * Returns the `hostname-pattern` of a new control plane. It names enough agents to survive a dead one, and leaves the
 * others to the nodes. They are the first of the list, as are the scheduler's.
 */
export async function chooseControlPlaneHosts(): Promise<string> {
  const hosts = await findHosts().catch((error: unknown) => {
    process.stderr.write(
      `warning: every agent gets the control plane’s keys, because ${describeError(error)}\n`,
    );
    return [];
  });
  if (hosts.length <= 2) return '';

  return patternOf(hosts.slice(0, hosts.length <= 4 ? 2 : 3));
}

/** An SSH address need not be a name that Marathon knows. */
async function findHosts(): Promise<readonly string[]> {
  const cluster = await attachedCluster();
  if (cluster === null) return [];

  const chosen = (await findAgents(cluster)).map(hostOf);
  return (await listAgents(cluster)).filter((host) => chosen.includes(host));
}
