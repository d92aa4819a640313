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

/** The image that {@link makeImage} writes. It can serve as the pause image, and as a web server with {@link SERVE}. */
export const IMAGE = 'localhost/busybox:local';
/** A container's command that answers HTTP on port 80 with the pod's name. */
export const SERVE = ['httpd', '-f', '-h', '/www'];

/** Writes an image with this machine's static BusyBox, in the format of `docker save`. No registry is needed. */
export function makeImage(file: string): void {
  const folder = mkdtempSync(`${file}-`);
  const at = (name: string): string => path.join(folder, name);
  const output = (program: string, ...args: string[]): string =>
    execFileSync(program, args, { cwd: folder, encoding: 'utf8' }).trim();
  try {
    for (const name of ['bin', 'www']) mkdirSync(at(`layer/${name}`), { recursive: true });
    copyFileSync(output('sh', '-c', 'command -v busybox'), at('layer/bin/busybox'));
    for (const applet of output('busybox', '--list').split('\n'))
      if (applet !== 'busybox') symlinkSync('busybox', at(`layer/bin/${applet}`));
    symlinkSync('/etc/hostname', at('layer/www/index.html'));
    output('tar', '-cf', 'layer.tar', '-C', 'layer', 'bin', 'www');
    const digest = createHash('sha256')
      .update(readFileSync(at('layer.tar')))
      .digest('hex');
    const config = {
      os: 'linux',
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      config: { Env: ['PATH=/bin'], Cmd: ['sh', '-c', 'trap exit TERM; sleep 2147483647 & wait'] },
      rootfs: { type: 'layers', diff_ids: [`sha256:${digest}`] },
    };
    const manifest = [{ Config: 'config.json', RepoTags: [IMAGE], Layers: ['layer.tar'] }];
    writeFileSync(at('config.json'), JSON.stringify(config));
    writeFileSync(at('manifest.json'), JSON.stringify(manifest));
    output('tar', '-cf', path.resolve(file), 'manifest.json', 'config.json', 'layer.tar');
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
