import { homedir } from 'node:os';
import path from 'node:path';
import { quote } from '../../src/base/shell-quote.ts';
import type { Addresses } from './addresses.ts';
import { RUNTIME_PROGRAMS } from './kubernetes-files.ts';
import { DEFAULT_SECRETS, type KubernetesInputs, storedSecrets } from './kubernetes-inputs.ts';
import { REPOSITORY } from './universe-files.ts';

/** Cosmos rejects a repository that is served as application/json. */
const REPOSITORY_TYPE = 'application/vnd.dcos.universe.repo+json;charset=utf-8;version=v4';

/** Tells the user how to publish and install what was built. */
export function nextSteps(
  directory: string,
  { url, image }: Addresses,
  kubernetes: KubernetesInputs | null = null,
): string {
  const repository = new URL(`${url}/${REPOSITORY}`);
  const addRepository = `dcos package repo add --index=0 etcd-mesos ${repository.href}`;
  return `Wrote the package to ${directory}

1. ${imageStep(image)}

2. Publish the directory at ${url}/. DC/OS needs a special Content-Type for ${REPOSITORY}.
   With nginx:
     location = ${repository.pathname} { types {} default_type "${REPOSITORY_TYPE}"; }
   With S3:
     aws s3 cp --recursive ${quote(directory)} s3://BUCKET/PREFIX/
     aws s3 cp ${quote(path.join(directory, REPOSITORY))} s3://BUCKET/PREFIX/ --content-type "${REPOSITORY_TYPE}"

${kubernetes === null ? etcdSteps(addRepository) : kubernetesSteps(addRepository, kubernetes)}
`;
}

function imageStep(image: string): string {
  // A digest names an image that is already built, and cannot be used as a tag.
  if (image.includes('@')) return `Check that the agents can pull ${image}.`;
  const output = `type=image,name=${image},oci-mediatypes=false,push=true`;
  return `Build and push the image, in Docker's own format, because Mesos cannot pull an OCI image or an index.
   To use another registry, run this command again with --image.
     docker buildx build --file docker/Dockerfile --platform linux/amd64 --provenance=false --sbom=false \\
       --output ${output} .`;
}

function etcdSteps(addRepository: string): string {
  return `3. Install the package.
     ${addRepository}
     dcos package install etcd
   On macOS and Windows, add --app, because the dcos etcd command exists only for Linux.

To prepare Kubernetes too, add --kubernetes. See docs/kubernetes.md.`;
}

function kubernetesSteps(addRepository: string, { secrets, extras }: KubernetesInputs): string {
  const isDefault = secrets === path.join(homedir(), DEFAULT_SECRETS);
  const setup = [
    addRepository,
    ...(isDefault ? [] : [`dcos config set kubectl.kubeconfig ${quote(path.join(secrets, 'admin.yaml'))}`]),
    ...storedSecrets(secrets).map(
      ({ name, file }) => `dcos security secrets create --file ${quote(file)} ${name}`,
    ),
  ];
  const onAgents = RUNTIME_PROGRAMS.filter((name) => !extras.includes(name));
  const note =
    onAgents.length === 0
      ? ''
      : `\nThe nodes' agents need these programs, unless you add them to --kubernetes: ${onAgents.join(', ')}.`;
  return `3. Give DC/OS the repository and the secrets. Without a secret store, see docs/kubernetes.md.
     ${setup.join('\n     ')}

4. Install the packages.
     dcos package install etcd
     dcos package install kubernetes
     dcos package install kubernetes-node
     dcos kubectl get nodes

Keep a copy of ${secrets}. The backups of etcd do not include it.${note}`;
}
