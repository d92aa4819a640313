import { createHash } from 'node:crypto';
import { chmod, copyFile, mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { packDcosCli, packKubectlCli } from '../dcos-cli.ts';
import type { Addresses } from './addresses.ts';
import {
  CONTROL_PLANE_FOLDER,
  CONTROL_PLANE_SCRIPT,
  KUBECTL_ZIP,
  KUBERNETES_PROGRAMS,
  type KubernetesDownloads,
  NODE_SCRIPT,
} from './kubernetes-files.ts';
import type { KubernetesInputs } from './kubernetes-inputs.ts';
import type { SiteOptions } from './site-defaults.ts';
import { CLI_ZIP, ICONS, REPOSITORY, repositoryFile, universePackages } from './universe-files.ts';

const ICON_DIRECTORY = path.resolve(import.meta.dirname, '../../package/icons');

/** Writes the packages, and all downloads except the image. Other files in the directory are kept. */
export async function writePackage(
  directory: string,
  addresses: Addresses,
  kubernetes: KubernetesInputs | null,
  site: SiteOptions,
): Promise<void> {
  await copyInto(path.join(directory, CONTROL_PLANE_FOLDER), [CONTROL_PLANE_SCRIPT]);
  await copyInto(
    directory,
    ICONS.map((icon) => path.join(ICON_DIRECTORY, `${icon}.png`)),
  );
  const zip = path.join(directory, CLI_ZIP);
  await packDcosCli(zip);
  const downloads = {
    ...addresses,
    cliSha256: await sha256Of(zip),
    kubernetes: kubernetes === null ? undefined : await writeKubernetes(directory, kubernetes),
  };
  for (const { name, revision, files } of universePackages(downloads, site)) {
    const folder = path.join(directory, `repo/packages/${name.charAt(0).toUpperCase()}/${name}/${revision}`);
    await mkdir(folder, { recursive: true });
    for (const [file, text] of Object.entries(files)) await writeFile(path.join(folder, file), text);
  }
  await writeFile(path.join(directory, REPOSITORY), repositoryFile(downloads, site));
}

async function writeKubernetes(
  directory: string,
  { programs, extras }: KubernetesInputs,
): Promise<KubernetesDownloads> {
  const files = [...KUBERNETES_PROGRAMS, ...extras].map((name) => path.join(programs, name));
  await copyInto(path.join(directory, 'kubernetes'), [NODE_SCRIPT, ...files]);
  const zip = path.join(directory, KUBECTL_ZIP);
  await packKubectlCli(zip, path.join(programs, 'kubectl'));
  return { extras, cliSha256: await sha256Of(zip) };
}

/** The folder may already be served, or be the one that the files are in, so each file is replaced in one step. */
async function copyInto(folder: string, files: readonly string[]): Promise<void> {
  await mkdir(folder, { recursive: true });
  for (const file of files) {
    const copy = path.join(folder, path.basename(file));
    await copyFile(file, `${copy}.new`);
    // The web server must be able to read it.
    await chmod(`${copy}.new`, (await stat(file)).mode | 0o644);
    await rename(`${copy}.new`, copy);
  }
}

async function sha256Of(file: string): Promise<string> {
  return createHash('sha256')
    .update(await readFile(file))
    .digest('hex');
}
