import { chmod, cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { machine } from 'node:os';
import path from 'node:path';
import { IMAGE_LAYOUT } from '../src/protocol/image-layout.ts';
import { SECCOMP_SHIMS } from '../src/runtime/artifact/seccomp-shim.ts';
import { listManualFiles } from './manual-files.ts';

/*
 * Writes what the image has in /opt/etcd-mesos, except etcd, from the current content of dist/:
 *
 *     node scripts/image-files.ts DIRECTORY
 */

const root = path.resolve(import.meta.dirname, '..');
const [directory] = process.argv.slice(2);
if (directory === undefined) throw new Error('Usage: node scripts/image-files.ts DIRECTORY');
const output = (name: string): string => path.join(directory, name);

/** The compile cache is valid only for the user who wrote it, and the base image has its own Node.js. */
const LEFT_OUT = /^(\.compile-cache|.*\.map|node-\w+|node\.LEGAL\.txt)$/;

await cp(path.join(root, 'dist'), output('lib'), {
  recursive: true,
  filter: (file) => !LEFT_OUT.test(path.basename(file)),
});
await cp(path.join(root, 'LICENSE'), output('licenses/etcd-mesos/LICENSE'));
await chmod(output('licenses/etcd-mesos/LICENSE'), 0o644);
// Written anew, these are readable whatever the clone's umask was.
for (const file of listManualFiles(root)) {
  await mkdir(path.dirname(output(file)), { recursive: true });
  await writeFile(output(file), await readFile(path.join(root, file)));
}
// The image runs without a shell, which the launcher needs.
await cp(output('lib/etcd-mesos.js'), output('lib/etcd-mesos'));
await mkdir(output('bin'));
await symlink('../lib/etcd-mesos', output('bin/etcd-mesos'));

if (SECCOMP_SHIMS.has(machine())) {
  // The kernel turns `node ARGUMENTS` into `SHIM REAL-NODE node ARGUMENTS`.
  const shim = path.join(path.dirname(IMAGE_LAYOUT.entry), `seccomp-shim-${machine()}`);
  await writeFile(output('bin/node'), `#!${shim} ${process.execPath}\n`, { mode: 0o755 });
} else {
  await symlink(process.execPath, output('bin/node'));
}
