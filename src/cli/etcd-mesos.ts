#!/usr/bin/env node
import module from 'node:module';
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { join } from 'node:path';
import { BUILD_ID } from '../base/build.ts';
import { markAsError } from '../runtime/log/journal.ts';
import { enterSandbox } from '../runtime/machine/enter-sandbox.ts';

/*
 * The entry point of the bundled program. It checks the Node.js version before loading code that older versions cannot
 * parse. If the program's directory is writable, Node.js caches compiled code there to speed up later starts.
 */
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < 22 || (major === 22 && minor < 22)) {
  const message =
    `etcd-mesos needs Node.js 22.22 or newer, but ${process.execPath} is ${process.version}. ` +
    'Upgrade Node.js, or run the etcd-mesos command installed by npm, which includes its own Node.js.\n';
  process.stderr.write(markAsError(message));
  process.exit(1);
}
enterSandbox();
// If a name has a further address, Node.js gives up on the first after 250 ms, so a distant server is never reached.
// This is half of the time that we allow for a connection.
setDefaultAutoSelectFamilyAttemptTimeout(2500);
// Requires Node.js 24.12. Older versions cache the code separately for each path, and a member can run the program from
// a different path in each task.
if (BUILD_ID !== 'source' && (major > 24 || (major === 24 && minor >= 12))) {
  module.enableCompileCache({ directory: join(import.meta.dirname, '.compile-cache'), portable: true });
}
if (process.argv.length === 3 && process.argv[2] === 'run-member') await import('./supervisor.ts');
else await import('./main.ts');
