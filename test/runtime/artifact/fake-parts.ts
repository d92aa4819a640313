import { chmod, mkdir, writeFile } from 'node:fs/promises';
import path from 'node:path';

export async function writeScript(file: string, body: string): Promise<string> {
  await writeFile(file, `#!/bin/sh\n${body}\n`);
  await chmod(file, 0o755);
  return file;
}

/**
 * Writes tiny stand-ins for the contents of a tarball into `folder`.
 * @param supervisor the shell commands that `node` runs in place of a supervisor
 */
export async function fakeParts(folder: string, supervisor = 'echo "$@"') {
  const code = path.join(folder, 'code');
  await mkdir(path.join(code, 'chunks'), { recursive: true });
  await writeFile(path.join(code, 'package.json'), '{"version":"1.2.3","build":"abc"}');
  await writeFile(path.join(code, 'etcd-mesos.js'), 'entry');
  await writeFile(path.join(code, 'etcd-mesos.js.map'), 'map');
  await writeFile(path.join(code, 'chunks/main.js'), 'chunk');
  const node = `case $1 in -p | --version) echo '["v24.21.0",false]' ;; *) ${supervisor} ;; esac`;
  return {
    node: await writeScript(path.join(folder, 'node'), node),
    etcd: await writeScript(path.join(folder, 'etcd'), 'echo "etcd Version: 3.6.12"'),
    etcdctl: await writeScript(path.join(folder, 'etcdctl'), 'echo "etcdctl version: 3.6.12"'),
    code,
  };
}
