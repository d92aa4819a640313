import { describeError } from '../../src/base/errors.ts';
import { patternOf } from '../../src/install/keys/agents.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../src/protocol/identifiers.ts';
import type { JsonObject } from '../../src/runtime/dcos/package-template.ts';
import { DEFINITION_VARIABLE } from '../../src/runtime/kubernetes/first-node-app.ts';
import type { Size } from '../../src/runtime/kubernetes/free-room.ts';
import { readSiteRoom } from './agent-room.ts';
import { type Demand, type Layout, layOut } from './control-plane-layout.ts';
import { renderKubernetes } from './kubernetes-app.ts';
import { render } from './render.ts';
import type { Site } from './site.ts';
import { EXAMPLE_DOWNLOADS } from './universe-files.ts';

/* The options that a Kubernetes gets once, from the agents that the site has when it is first prepared. */

export interface NewKubernetes {
  /** The options that it has so far. */
  readonly options: JsonObject;
  /** Older keys may lie on every agent, and a delivery must go on looking after them there. */
  readonly choosesHosts: boolean;
  readonly isEtcdInstalled: boolean;
  /** The options of the site's other Kubernetes clusters. */
  readonly others: readonly JsonObject[];
}

/** Returns options of the section `kubernetes`. */
export async function fitToSite(site: Site, kubernetes: NewKubernetes): Promise<JsonObject> {
  // Otherwise a further Kubernetes would get those of the first, which are the package's defaults.
  const single = kubernetes.others.length > 0 ? { instances: '', 'port-prefix': '' } : {};

  const room = await readSiteRoom().catch((error: unknown) => {
    const keys = kubernetes.choosesHosts ? ', and every agent gets its keys' : '';
    warn(`Kubernetes gets one control plane${keys}, because ${describeError(error)}`);
  });
  if (room === undefined) return single;

  const demand = demandOf(site, kubernetes, room.areListed);
  const { hosts, hasTwo, portPrefix, unplaced } = layOut(room.agents, demand);
  if (unplaced !== null) warn(explainUnplaced(unplaced, demand));

  return {
    ...(hosts.length > 0 && { 'hostname-pattern': patternOf(hosts) }),
    ...single,
    ...(hasTwo && { instances: 2, 'hand-over': true }),
    ...(hasTwo && portPrefix !== null && { 'port-prefix': portPrefix }),
  };
}

function explainUnplaced(unplaced: NonNullable<Layout['unplaced']>, { plane, node }: Demand): string {
  const [section, size] = unplaced === 'plane' || node === null ? ['kubernetes', plane] : ['node', node];
  const outcome = {
    plane: 'the control plane, so Kubernetes will not start',
    node: 'the node, so pods may stay Pending',
    successor: 'the node’s successor, so pods may have to wait for a dead host',
  }[unplaced];

  return (
    `no agent is sure to have ${size.cpus} CPUs and ${size.mem} MiB left for ${outcome}. ` +
    `Add an agent, or lower ${section}.cpus and ${section}.mem.`
  );
}

function warn(message: string): void {
  process.stderr.write(`warning: ${message}\n`);
}

function demandOf(site: Site, kubernetes: NewKubernetes, areListed: boolean): Demand {
  const { options, choosesHosts, isEtcdInstalled, others } = kubernetes;
  const plane = renderKubernetes(options);
  const node = plane.env[DEFINITION_VARIABLE];

  const { size, cpus, memMb } = site.setup.options;
  const scheduler = render(site.options, EXAMPLE_DOWNLOADS);
  const etcd = [
    { size: { cpus, mem: memMb }, count: size ?? DEFAULT_CLUSTER_SIZE },
    { size: scheduler, count: scheduler.instances },
  ];

  return {
    plane,
    node: node ? (JSON.parse(node) as Size) : null,
    etcd: isEtcdInstalled ? [] : etcd,
    choosesHosts: choosesHosts && areListed,
    takenPrefixes: others.map((other) => Number(settingsOf(other)['kubernetes.port-prefix'])),
  };
}
