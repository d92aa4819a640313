import { execFile } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const ROOT = join(import.meta.dirname, '../..');
const PROGRAMS = join(import.meta.dirname, 'programs');
/** Filled by scripts/lib/test-tools.sh. Python runs with -S, so that it imports no other packages. */
export const INSTALLED: string = join(ROOT, '.cache/clients');
const run = promisify(execFile);

/**
 * What a client can lose. The revision of an `old-watch` is compacted, as that of any quiet key is in time, so it lasts
 * only as long as its stream. A `wait` is for a lock that someone else holds. `put` is the ability to write.
 */
export type Holding = 'put' | 'watch' | 'old-watch' | 'lease' | 'lock' | 'wait';

export interface Library {
  /** As in the table of docs/clients.md. */
  readonly name: string;
  /** The language of its example on that page. */
  readonly language: string;
  readonly address: 'socket' | 'loopback';
  readonly canWait: boolean;
  /** What it does not take to another member. */
  readonly boundToMember: readonly Holding[];
  /** The source of its client in programs/. */
  readonly client: string;
  /** Makes a program in an empty folder, and returns its command. */
  build(source: string, folder: string): Promise<readonly string[]>;
}

const sourceOf = (file: string): string => readFileSync(join(PROGRAMS, file), 'utf8');

function go(name: string, module: string, adapt = (source: string): string => source): Library {
  return {
    name,
    language: 'go',
    address: 'socket',
    canWait: true,
    boundToMember: ['old-watch'],
    client: sourceOf('client.go'),
    async build(source, folder) {
      const program = join(folder, 'main');
      writeFileSync(`${program}.go`, adapt(source));
      // With the settings of scripts/build-etcd, Go finds the packages of 3.6 in its cache.
      const env = { ...process.env, CGO_ENABLED: '0' };
      await run('go', ['build', '-trimpath', '-ldflags=-s -w', '-o', program, `${program}.go`], {
        cwd: module,
        env,
      });
      return [program];
    },
  };
}

export const LIBRARIES: readonly Library[] = [
  go('Go 3.6', join(ROOT, 'docker/etcd')),
  go('Go 3.4', join(PROGRAMS, 'go-3.4'), (source) =>
    source.replaceAll('client/pkg/v3', 'pkg').replaceAll('client/v3', 'clientv3'),
  ),
  {
    name: 'Node.js',
    language: 'js',
    address: 'socket',
    canWait: false,
    boundToMember: ['old-watch'],
    client: sourceOf('client.ts'),
    build(source, folder) {
      symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
      writeFileSync(join(folder, 'main.mts'), source);
      return Promise.resolve([process.execPath, join(folder, 'main.mts')]);
    },
  },
  {
    name: 'Python',
    language: 'python',
    address: 'loopback',
    canWait: false,
    boundToMember: ['old-watch', 'watch'],
    client: sourceOf('client.py'),
    build(source, folder) {
      writeFileSync(join(folder, 'main.py'), source);
      return Promise.resolve([
        'env',
        `PYTHONPATH=${INSTALLED}/python`,
        '/usr/bin/python3',
        '-S',
        join(folder, 'main.py'),
      ]);
    },
  },
  {
    name: 'Java',
    language: 'java',
    address: 'loopback',
    canWait: true,
    boundToMember: ['old-watch'],
    client: sourceOf('Main.java'),
    async build(source, folder) {
      const classes = `${INSTALLED}/java/*:${folder}`;
      writeFileSync(join(folder, 'Main.java'), source);
      await run('javac', ['-cp', classes, join(folder, 'Main.java')]);
      return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classes, 'Main'];
    },
  },
];
