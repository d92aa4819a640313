import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { quote } from '../../src/base/shell-quote.ts';
import type { Addresses } from './addresses.ts';
import { RUNTIME_PROGRAMS, TUNNEL_PROGRAMS } from './kubernetes-files.ts';
import { DEFAULT_SECRETS, type KubernetesInputs, storedSecrets } from './kubernetes-inputs.ts';
import { REPOSITORY } from './universe-files.ts';

/* The steps between the build and `dcos package install`. They are printed, or run with --publish. */

/** Cosmos rejects a repository that is served as application/json. */
const REPOSITORY_TYPE = 'application/vnd.dcos.universe.repo+json;charset=utf-8;version=v4';

interface Step {
  readonly command: string;
  /** A command that succeeds if the step is not needed. */
  readonly unless?: string;
}

/** Tells the user how to publish and install what was built. */
export function nextSteps(
  directory: string,
  { url, image }: Addresses,
  kubernetes: KubernetesInputs | null = null,
): string {
  const [push] = imageSteps(image);
  const imageStep =
    push === undefined
      ? `Check that the agents can pull ${image}.`
      : `Build and push the image, in Docker's own format, because Mesos cannot pull an OCI image or an index.
   To use another registry, run this command again with --image.
     ${push.command}`;
  return `Wrote the package to ${directory}

1. ${imageStep}

2. Publish the directory at ${url}/. DC/OS needs a special Content-Type for ${REPOSITORY}.
   With nginx:
     location = ${new URL(`${url}/${REPOSITORY}`).pathname} { types {} default_type "${REPOSITORY_TYPE}"; }
   With S3:
     aws s3 cp --recursive ${quote(directory)} s3://BUCKET/PREFIX/
     aws s3 cp ${quote(path.join(directory, REPOSITORY))} s3://BUCKET/PREFIX/ --content-type "${REPOSITORY_TYPE}"

3. Prepare the cluster. If the directory is already served, --publish does steps 1 and 3 for you.
     ${clusterSteps(url, kubernetes)
       .map(({ command }) => command)
       .join('\n     ')}

4. ${installSteps(kubernetes)}`;
}

/** Runs the steps against the attached cluster, and returns what is left to do. It is safe to repeat. */
export function publish(
  { url, image }: Addresses,
  kubernetes: KubernetesInputs | null,
  env: NodeJS.ProcessEnv,
): string {
  for (const { command, unless } of [...imageSteps(image), ...clusterSteps(url, kubernetes)]) {
    const isNeeded = unless === undefined || !succeeds(unless, env, 'ignore');
    process.stderr.write(`${isNeeded ? 'running' : 'skipping'}: ${command}\n`);
    if (isNeeded && !succeeds(command, env, 'inherit')) {
      throw new Error(
        'That command has failed. Correct it and repeat, or leave out --publish to see all steps.',
      );
    }
  }
  return installSteps(kubernetes);
}

/** New secrets would not match those that the cluster already has. */
export function refuseSecondSecrets(secrets: string, env: NodeJS.ProcessEnv): void {
  if (existsSync(secrets) || !succeeds('dcos security secrets get kubernetes/ca-crt', env, 'ignore')) return;
  throw new Error(
    `the cluster already has secrets for Kubernetes, but ${secrets} does not exist; set --secrets to their directory`,
  );
}

function succeeds(command: string, env: NodeJS.ProcessEnv, stdio: 'ignore' | 'inherit'): boolean {
  const cwd = path.resolve(import.meta.dirname, '../..');
  return spawnSync('sh', ['-c', command], { cwd, env, stdio }).status === 0;
}

function imageSteps(image: string): readonly Step[] {
  const command = `docker buildx build --file docker/Dockerfile --platform linux/amd64 --provenance=false --sbom=false \\
       --output type=image,name=${image},oci-mediatypes=false,push=true .`;
  // A digest names an image that is already built, and cannot be used as a tag.
  return image.includes('@') ? [] : [{ command }];
}

function clusterSteps(url: string, kubernetes: KubernetesInputs | null): readonly Step[] {
  const repository = {
    command: `dcos package repo add --index=0 etcd-mesos ${quote(`${url}/${REPOSITORY}`)}`,
    unless: `dcos package repo list | grep -xF ${quote(`etcd-mesos: ${url}/${REPOSITORY}`)}`,
  };
  if (kubernetes === null) return [repository];
  const { secrets } = kubernetes;
  const setting = {
    command: `dcos config set kubectl.kubeconfig ${quote(path.join(secrets, 'admin.yaml'))}`,
  };
  return [
    repository,
    ...(secrets === path.join(homedir(), DEFAULT_SECRETS) ? [] : [setting]),
    ...storedSecrets(secrets).map(({ name, file }) => ({
      command: `dcos security secrets create --file ${quote(file)} ${name}`,
      unless: `dcos --version | grep -x dcos.variant=open || dcos security secrets get ${name}`,
    })),
  ];
}

function installSteps(kubernetes: KubernetesInputs | null): string {
  const etcd = `Install. On macOS and Windows, add --app, because the subcommands exist only for Linux.
     dcos package install etcd`;
  if (kubernetes === null)
    return `${etcd}\n\nTo prepare Kubernetes too, add --kubernetes. See docs/kubernetes.md.\n`;
  const onAgents = RUNTIME_PROGRAMS.filter((name) => !kubernetes.extras.includes(name)).join(', ');
  const tunnel = TUNNEL_PROGRAMS.every((name) => kubernetes.extras.includes(name))
    ? ''
    : `Webhooks and aggregated APIs will not work without Konnectivity. To add it, repeat this command after:
     ./scripts/build-kubernetes ${quote(kubernetes.programs)}\n`;
  return `${etcd}
     dcos package install kubernetes
     dcos package install kubernetes-node
     dcos kubectl get nodes

If etcd requires TLS, as it should, use the commands under "Run Kubernetes on DC/OS" in docs/kubernetes.md instead.
${tunnel}Keep a copy of ${kubernetes.secrets}. The backups of etcd do not include it.
Open source DC/OS has no secret store. There, first follow "Secrets" in docs/kubernetes.md.
${onAgents && `The nodes' agents need these programs, unless you add them to --kubernetes: ${onAgents}.\n`}`;
}
