import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { docker } from '../docker-command.ts';

/**
 * Writes an image to a directory that Mesos agents use as their `--docker_registry`. Mesos cannot read what
 * `docker save` writes since Docker 25, so this function writes the older format, with a single layer.
 * @param tags the tags under which agents find the image, in the repository `etcd-mesos`
 */
export async function publishImage(image: string, registry: string, tags: readonly string[]): Promise<void> {
  const { Id, Config } = JSON.parse(await docker(['image', 'inspect', '--format={{json .}}', image])) as {
    Id: string;
    Config: unknown;
  };
  const id = Id.replace('sha256:', '');
  const folder = await mkdtemp(path.join(registry, 'content-'));
  await mkdir(path.join(folder, id));
  await writeFile(path.join(folder, id, 'json'), JSON.stringify({ id, config: Config }));
  const layers = Object.fromEntries(tags.map((tag) => [tag, id]));
  await writeFile(path.join(folder, 'repositories'), JSON.stringify({ 'etcd-mesos': layers }));
  const container = await docker(['create', image]);
  try {
    await docker(['export', `--output=${path.join(folder, id, 'layer.tar')}`, container]);
  } finally {
    await docker(['rm', container]);
  }
  for (const tag of tags) {
    await promisify(execFile)('tar', [
      '-cf',
      path.join(registry, `etcd-mesos:${tag}.tar`),
      '-C',
      folder,
      '.',
    ]);
  }
  await rm(folder, { recursive: true });
}
