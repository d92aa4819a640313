import { dirname } from 'node:path';
import { findProgram } from './needs.ts';
import { acceptedEtcds, scenarioEtcd } from './real-etcd/binaries.ts';

/* Runs before each file of scenarios. It puts that file's etcd first in PATH, where the product and the tests look. */

if (acceptedEtcds().length > 0) {
  const { path } = scenarioEtcd();
  // The folder of etcd may hold an older Node.js.
  const folders = [dirname(process.execPath), dirname(path), process.env['PATH']];
  if (findProgram('etcd') !== path) process.env['PATH'] = folders.join(':');
}
