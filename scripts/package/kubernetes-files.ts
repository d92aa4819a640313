import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { VERSION } from '../../src/base/build.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import type { JsonObject } from '../../src/runtime/dcos/package-template.ts';
import { withFirstNode } from './first-node.ts';

/* The companion packages, which run a Kubernetes control plane and its nodes. Their files are written by hand. */

export const KUBERNETES_REVISION = 0;
export const KUBECTL_ZIP = `dcos-kubectl-${VERSION}-linux-x86-64.zip`;
const SCRIPTS = path.resolve(import.meta.dirname, '../../examples/kubernetes');
export const CONTROL_PLANE_SCRIPT = path.join(SCRIPTS, 'control-plane.sh');
/** The script needs the image of its release, and an installed app downloads it again at every start. */
export const CONTROL_PLANE_FOLDER = `kubernetes/${VERSION}`;
export const NODE_SCRIPT = path.join(SCRIPTS, 'node.sh');
export const SECRETS_SCRIPT = path.join(SCRIPTS, 'make-secrets.sh');

const CONTROL_PLANE_PROGRAMS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'];
const NODE_PROGRAMS = ['kubelet', 'kube-proxy'];
export const KUBERNETES_PROGRAMS = [...CONTROL_PLANE_PROGRAMS, 'kubectl', ...NODE_PROGRAMS];
/** A node fetches those that are published, and expects the others on its agent. */
export const RUNTIME_PROGRAMS = [
  ...['containerd', 'containerd-shim-runc-v2', 'ctr', 'runc', 'jq'],
  ...['ptp', 'host-local', 'loopback', 'portmap'],
];
/** Without both of these, kube-apiserver has no way to Services and pods. */
export const TUNNEL_PROGRAMS = ['konnectivity-server', 'konnectivity-agent'] as const;
export const PAUSE_IMAGE = 'pause.image';

/** Lists the optional programs that a directory has. */
export function optionalProgramsIn(directory: string): readonly string[] {
  const has = (name: string): boolean => existsSync(path.join(directory, name));
  return [...RUNTIME_PROGRAMS.filter(has), ...(TUNNEL_PROGRAMS.every(has) ? TUNNEL_PROGRAMS : [])];
}

/** Returns what a Kubernetes with these options loses with one host, or `null` if it has a second control plane. */
export function costOfOnePlane(options: JsonObject): string | null {
  if (Number(settingsOf(options)['kubernetes.instances']) >= 2) return null;

  return (
    'Kubernetes has one control plane, so a dead agent means over five minutes without an API. ' +
    'To add one, see "Several control planes" in docs/kubernetes.md.'
  );
}

/** What `--kubernetes` adds to the output directory. */
export interface KubernetesDownloads {
  /** The files in the folder `kubernetes/` that are optional. */
  readonly extras: readonly string[];
  readonly cliSha256: string;
}

interface Places {
  readonly url: string;
  readonly image: string;
  readonly kubernetes?: KubernetesDownloads | undefined;
}

type Files = Readonly<Record<string, string>>;

const isTunnelServer = (name: string): boolean => name === TUNNEL_PROGRAMS[0];

/** Returns the files of the control plane's folder in a Universe, by name. */
export function kubernetesFiles(places: Places): Files {
  const { url, image, kubernetes } = places;
  const optional = kubernetes === undefined ? [] : ['kubectl', ...kubernetes.extras.filter(isTunnelServer)];
  const uris = {
    'control-plane': `${url}/${CONTROL_PLANE_FOLDER}/${path.basename(CONTROL_PLANE_SCRIPT)}`,
    ...urisOf(url, [...CONTROL_PLANE_PROGRAMS, ...optional]),
    ...(kubernetes && nodeUrisOf(places)),
  };
  const files = filesOf('kubernetes', {
    assets: { uris, container: { docker: { 'etcd-mesos': image } } },
    cli: kubernetes && cliResource(`${url}/${KUBECTL_ZIP}`, kubernetes.cliSha256),
  });
  return withFirstNode(files, kubernetesNodeFiles(places));
}

/** Returns the files of the nodes' folder in a Universe, by name. */
export function kubernetesNodeFiles(places: Places): Files {
  return filesOf('kubernetes-node', { assets: { uris: nodeUrisOf(places) } });
}

function nodeUrisOf({ url, kubernetes }: Places): Files {
  return {
    node: `${url}/kubernetes/${path.basename(NODE_SCRIPT)}`,
    ...urisOf(url, [...NODE_PROGRAMS, ...(kubernetes?.extras ?? []).filter((name) => !isTunnelServer(name))]),
  };
}

/** Describes the zip of a subcommand for resource.json. */
export function cliResource(url: string, sha256: string): object {
  const zip = { kind: 'zip', url, contentHash: [{ algo: 'sha256', value: sha256 }] };
  return { binaries: { linux: { 'x86-64': zip } } };
}

/** A template cannot refer to a key that has a dot. */
function urisOf(url: string, files: readonly string[]): Files {
  return Object.fromEntries(files.map((file) => [file.replace('.', '-'), `${url}/kubernetes/${file}`]));
}

function filesOf(name: string, resource: object): Files {
  const read = (file: string): [string, string] => [
    file,
    readFileSync(path.resolve(import.meta.dirname, '../../package', name, file), 'utf8'),
  ];
  return {
    ...Object.fromEntries(['package.json', 'config.json', 'marathon.json.mustache'].map(read)),
    'resource.json': `${JSON.stringify(resource, null, 2)}\n`,
  };
}
