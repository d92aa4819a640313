import { createHash } from 'node:crypto';
import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { quote } from '../../src/base/shell-quote.ts';
import { packDcosCli } from '../dcos-cli.ts';
import type { Addresses } from './addresses.ts';
import { CONTROL_PLANE_SCRIPT, KUBERNETES_REVISION, kubernetesFiles } from './kubernetes-files.ts';
import { CLI_ZIP, ICONS, REVISION, repositoryFile, universeFiles } from './universe-files.ts';

const REPOSITORY = 'repo.json';
/** Cosmos rejects a repository that is served as application/json. */
const REPOSITORY_TYPE = 'application/vnd.dcos.universe.repo+json;charset=utf-8;version=v4';
const ICON_DIRECTORY = path.resolve(import.meta.dirname, '../../package/icons');

/** Writes both packages, and all downloads except the image and Kubernetes. Other files in the directory are kept. */
export async function writePackage(directory: string, addresses: Addresses): Promise<void> {
  await mkdir(path.join(directory, 'kubernetes'), { recursive: true });
  await copyFile(
    CONTROL_PLANE_SCRIPT,
    path.join(directory, 'kubernetes', path.basename(CONTROL_PLANE_SCRIPT)),
  );
  const zip = path.join(directory, CLI_ZIP);
  await packDcosCli(zip);
  const downloads = {
    ...addresses,
    cliSha256: createHash('sha256')
      .update(await readFile(zip))
      .digest('hex'),
  };
  for (const icon of ICONS) {
    await copyFile(path.join(ICON_DIRECTORY, `${icon}.png`), path.join(directory, `${icon}.png`));
  }
  await writeFolder(path.join(directory, `repo/packages/E/etcd/${REVISION}`), universeFiles(downloads));
  await writeFolder(
    path.join(directory, `repo/packages/K/kubernetes/${KUBERNETES_REVISION}`),
    kubernetesFiles(downloads),
  );
  await writeFile(path.join(directory, REPOSITORY), repositoryFile(downloads));
}

async function writeFolder(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  await mkdir(folder, { recursive: true });
  for (const [name, text] of Object.entries(files)) await writeFile(path.join(folder, name), text);
}

export function nextSteps(directory: string, { url, image }: Addresses): string {
  const repository = new URL(`${url}/${REPOSITORY}`);
  return `Wrote the package to ${directory}

1. ${imageStep(image)}

2. Publish the directory at ${url}/. DC/OS needs a special Content-Type for ${REPOSITORY}.
   With nginx:
     location = ${repository.pathname} { types {} default_type "${REPOSITORY_TYPE}"; }
   With S3:
     aws s3 cp --recursive ${quote(directory)} s3://BUCKET/PREFIX/
     aws s3 cp ${quote(path.join(directory, REPOSITORY))} s3://BUCKET/PREFIX/ --content-type "${REPOSITORY_TYPE}"

3. Install the package.
     dcos package repo add --index=0 etcd-mesos ${repository.href}
     dcos package install etcd
   On macOS and Windows, add --app, because the dcos etcd command exists only for Linux.

For the package kubernetes, also add the Kubernetes programs before you publish. See docs/kubernetes.md.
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
