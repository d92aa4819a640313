import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { HOUR_MS } from '../../src/base/duration.ts';
import { quote } from '../../src/base/shell-quote.ts';
import { deliverKeys } from '../../src/install/keys/deliver.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import { deliverCommand } from '../../src/protocol/delivered-keys.ts';
import type { Addresses } from './addresses.ts';
import { costOfOnePlane, RUNTIME_PROGRAMS, TUNNEL_PROGRAMS } from './kubernetes-files.ts';
import type { KubernetesInputs } from './kubernetes-inputs.ts';
import { optionsFileOf, type PackageOptions } from './kubernetes-options.ts';
import { type Dcos, lineOf } from './run-dcos.ts';
import type { Site } from './site.ts';
import { privateKeysOf } from './site-defaults.ts';
import { REPOSITORY } from './universe-files.ts';

/* The steps between the build and `dcos package install`. They are printed, or run with --publish. */

/** Cosmos rejects a repository that is served as application/json. */
const REPOSITORY_TYPE = 'application/vnd.dcos.universe.repo+json;charset=utf-8;version=v4';

/** What was built, and for which cluster. */
export interface Built extends Addresses {
  readonly site: Site;
  readonly kubernetes?: (KubernetesInputs & { readonly options: PackageOptions }) | null;
  /** Whether the packages' defaults are those of another Kubernetes. */
  readonly isFurtherKubernetes?: boolean;
}

/** A command of `dcos`. */
interface Step {
  readonly words: readonly string[];
  readonly isDone?: (dcos: Dcos) => boolean;
}

/** Tells the user how to publish and install what was built. */
export function nextSteps(directory: string, built: Built): string {
  const { url, image } = built;
  const push = pushOf(image);
  const imageStep =
    push === null
      ? `Check that the agents can pull ${image}.`
      : `Build and push the image, in Docker's own format, because Mesos cannot pull an OCI image or an index.
   To use another registry, run this command again with --image.
     ${push}`;
  return `Wrote the package to ${directory}

1. ${imageStep}

2. Publish the directory at ${url}/. DC/OS needs a special Content-Type for ${REPOSITORY}.
   With nginx:
     location = ${new URL(`${url}/${REPOSITORY}`).pathname} { types {} default_type "${REPOSITORY_TYPE}"; }
   With S3:
     aws s3 cp --recursive ${quote(directory)} s3://BUCKET/PREFIX/
     aws s3 cp ${quote(path.join(directory, REPOSITORY))} s3://BUCKET/PREFIX/ --content-type "${REPOSITORY_TYPE}"

3. Prepare the cluster. If the directory is already served, --publish does steps 1 and 3 for you.
     ${clusterSteps(built)
       .map(({ words }) => lineOf(words))
       .join('\n     ')}
     ${deliverCommand(built.site.setup.directory)}

4. ${installSteps(built)}`;
}

/** Runs the steps against the attached cluster, and returns what is left to do. It is safe to repeat. */
export async function publish(built: Built, dcos: Dcos, env: NodeJS.ProcessEnv): Promise<string> {
  const push = pushOf(built.image);
  if (push !== null) {
    process.stderr.write(`running: ${push}\n`);
    const cwd = path.resolve(import.meta.dirname, '../..');
    if (spawnSync('sh', ['-c', push], { cwd, env, stdio: 'inherit', timeout: 2 * HOUR_MS }).status !== 0)
      throw new Error(
        'That command has failed. Correct it and repeat, or leave out --publish to see all steps.',
      );
  }
  for (const { words, isDone } of clusterSteps(built)) {
    const isNeeded = isDone?.(dcos) !== true;
    process.stderr.write(`${isNeeded ? 'running' : 'skipping'}: ${lineOf(words)}\n`);
    if (isNeeded) process.stdout.write(dcos.run(...words));
  }

  // This comes last, so that an agent that fails leaves only the delivery to repeat.
  const { setup, usesStore } = built.site;
  await deliverKeys(setup.directory);

  const later = `For an agent that you add later, run: ${deliverCommand(setup.directory)} AGENT\n`;
  return `${usesStore ? '' : later}${installSteps(built)}`;
}

function pushOf(image: string): string | null {
  const command = `docker buildx build --file docker/Dockerfile --platform linux/amd64 --provenance=false --sbom=false \\
       --output type=image,name=${image},oci-mediatypes=false,push=true .`;
  // A digest names an image that is already built, and cannot be used as a tag.
  return image.includes('@') ? null : command;
}

function clusterSteps({ url, site, kubernetes }: Built): readonly Step[] {
  const address = `${url}/${REPOSITORY}`;
  const repository: Step = {
    words: ['package', 'repo', 'add', '--index=0', 'etcd-mesos', address],
    isDone: (dcos) => dcos.run('package', 'repo', 'list').split('\n').includes(`etcd-mesos: ${address}`),
  };
  const directory: Step = { words: ['config', 'set', 'etcd.config', site.setup.directory] };
  if (!kubernetes) return [repository, directory];
  const kubeconfig = path.join(kubernetes.secrets, 'admin.yaml');
  const name = String(settingsOf(kubernetes.options.kubernetes)['kubernetes.name']);
  return [
    repository,
    directory,
    { words: ['config', 'set', 'kubectl.kubeconfig', kubeconfig] },
    { words: ['config', 'set', 'kubectl.service_name', name] },
  ];
}

function installSteps({ site, kubernetes, isFurtherKubernetes }: Built): string {
  const first = etcdStepOf(site);
  if (!kubernetes)
    return `${first}\n\nTo prepare Kubernetes too, add --kubernetes. See docs/kubernetes.md.\n`;
  const { secrets, options, extras, programs } = kubernetes;
  const fitsDefaults = !isFurtherKubernetes && privateKeysOf(options.kubernetes).length === 0;
  const flags = fitsDefaults ? [] : [`--options=${optionsFileOf(secrets, 'kubernetes')}`];
  const lacking = RUNTIME_PROGRAMS.filter((name) => !extras.includes(name)).join(', ');
  const notes = [
    costOfOnePlane(options.kubernetes),
    !TUNNEL_PROGRAMS.every((name) => extras.includes(name)) &&
      `Webhooks and aggregated APIs will not work without Konnectivity. To add it, repeat this command after:
     ./scripts/build-kubernetes ${quote(programs)}`,
    `Keep a copy of ${secrets}. The backups of etcd do not include it.`,
    lacking && `The nodes' agents need these programs, unless you add them to --kubernetes: ${lacking}.`,
  ];
  return `${first}
     ${lineOf(['package', 'install', ...flags, 'kubernetes'])}
     dcos kubectl get nodes

${notes.filter(Boolean).join('\n')}\n`;
}

function etcdStepOf({ setup, options }: Site): string {
  const start = `etcd-mesos start --config ${quote(setup.directory)}`;
  const withheld = privateKeysOf(options).join(', ');
  if (withheld !== '') return `Install or upgrade. The package does not publish ${withheld}.\n     ${start}`;

  return [
    `To upgrade a service that is installed, run: ${start}`,
    'Otherwise, install. On macOS and Windows, add --app, because the subcommands exist only for Linux.',
    '     dcos package install etcd',
  ].join('\n');
}
