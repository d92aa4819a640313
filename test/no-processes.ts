import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';

/* Runs before each file of `unit`, which stays quick and needs only Node.js because it starts no process. */

function refuse(): never {
  throw new Error('a unit test starts no process; move this one to a file named *.slow.test.ts');
}

for (const name of ['exec', 'execFile', 'execFileSync', 'execSync', 'fork', 'spawn', 'spawnSync'])
  Object.assign(childProcess, { [name]: refuse });
syncBuiltinESMExports();
