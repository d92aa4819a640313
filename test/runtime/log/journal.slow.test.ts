import { spawnSync } from 'node:child_process';
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { PROGRAM } from '../../built-program.ts';

/** Runs the program with stderr in a file. JOURNAL_STREAM names that file, as systemd would, or another stream. */
function errorLines(args: readonly string[], stream: 'own' | 'inherited'): readonly string[] {
  const directory = mkdtempSync(path.join(tmpdir(), 'etcd-mesos-journal-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = path.join(directory, 'stderr');
  const fd = openSync(file, 'w');
  const { dev, ino } = fstatSync(fd, { bigint: true });

  spawnSync(process.execPath, [PROGRAM, ...args], {
    env: { JOURNAL_STREAM: `${dev}:${stream === 'own' ? ino : ino + 1n}` },
    stdio: ['ignore', 'ignore', fd],
  });
  closeSync(fd);
  return readFileSync(file, 'utf8').trimEnd().split('\n');
}

test.for([
  ['a scheduler’s option', ['scheduler', '--cluster-size', '2']],
  ['a proxy’s flag', ['proxy', '--log-levle']],
] as const)(
  'every line of a fatal message about %s is an error in the journal, and only there',
  ([, args]) => {
    const plain = errorLines(args, 'inherited');
    expect(plain.length).toBeGreaterThan(1);
    expect(plain[0]).toMatch(/^(etcd-mesos|error): /);

    expect(errorLines(args, 'own')).toEqual(plain.map((line) => `<3>${line}`));
  },
);
