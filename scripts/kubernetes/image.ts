import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';

/* Writes images from this machine's programs, in the format of `docker save`. No registry is needed. */

/** The name of {@link BUSYBOX}. It can serve as the pause image, and as a web server with {@link SERVE}. */
export const IMAGE = 'localhost/busybox:local';
/** A container's command that answers HTTP on port 80 with the pod's name. */
export const SERVE = ['httpd', '-f', '-h', '/www'];

/** Fills an empty directory with a layer's files. */
export type Layer = (root: string) => void;

export interface Image {
  readonly names: readonly string[];
  readonly layers: readonly Layer[];
  readonly config: {
    readonly Entrypoint?: readonly string[];
    readonly Cmd?: readonly string[];
    readonly User?: string;
    readonly Env?: readonly string[];
  };
}

const output = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

/** A layer with copies of this machine's files, by their paths in the image. */
export const layerOf =
  (files: Readonly<Record<string, string>>): Layer =>
  (root) => {
    for (const [name, source] of Object.entries(files)) {
      mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
      copyFileSync(source, path.join(root, name));
    }
  };

const busyBoxLayer: Layer = (root) => {
  layerOf({ 'bin/busybox': output('sh', '-c', 'command -v busybox') })(root);
  for (const applet of output('busybox', '--list').split('\n'))
    if (applet !== 'busybox') symlinkSync('busybox', path.join(root, 'bin', applet));
  mkdirSync(path.join(root, 'www'));
  symlinkSync('/etc/hostname', path.join(root, 'www/index.html'));
};

export const BUSYBOX: Image = {
  names: [IMAGE],
  layers: [busyBoxLayer],
  config: { Cmd: ['sh', '-c', 'trap exit TERM; sleep 2147483647 & wait'] },
};

/** Writes {@link BUSYBOX} and the other images into one file. */
export function makeImages(file: string, others: readonly Image[] = []): void {
  const folder = mkdtempSync(`${file}-`);
  const at = (name: string): string => path.join(folder, name);
  const images = [BUSYBOX, ...others];
  try {
    mkdirSync(at('saved'));
    const layers = [...new Set(images.flatMap((image) => image.layers))];
    const digests = layers.map((fill, index) => {
      const [root, tar] = [at(`${index}`), at(`saved/${index}.tar`)];
      mkdirSync(root);
      fill(root);
      // The user's umask must not hide the files from a container that is not root.
      output('tar', '-cf', tar, '--mode=u+w,go+rX', '-C', root, '.');
      return `sha256:${createHash('sha256').update(readFileSync(tar)).digest('hex')}`;
    });
    const manifest = images.map((image, index) => {
      const used = image.layers.map((layer) => layers.indexOf(layer));
      const config = {
        os: 'linux',
        architecture: process.arch === 'x64' ? 'amd64' : process.arch,
        config: { Env: ['PATH=/usr/local/bin:/usr/bin:/bin'], ...image.config },
        rootfs: { type: 'layers', diff_ids: used.map((layer) => digests[layer]) },
      };
      writeFileSync(at(`saved/${index}.json`), JSON.stringify(config));
      return { Config: `${index}.json`, RepoTags: image.names, Layers: used.map((layer) => `${layer}.tar`) };
    });
    writeFileSync(at('saved/manifest.json'), JSON.stringify(manifest));
    output('tar', '-cf', file, '-C', at('saved'), '.');
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
