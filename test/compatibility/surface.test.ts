import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

/* What the last release offered to programs still exists, unless the changelog says that it was removed. */

const read = (file: string): string => readFileSync(join(import.meta.dirname, file), 'utf8');
const linesOf = (text: string): readonly string[] => text.trim().split('\n');

/** Returns the words in backticks of those entries under "Removed:" in the newest section that have an upgrade step. */
function removedNames(changelog: string): ReadonlySet<string> {
  const [, newest = ''] = changelog.split(/^## /m);
  const [, removed = ''] = /^Removed:\n\n((?:[- ].*\n|\n)*)/m.exec(newest) ?? [];

  // The step names what to use instead, which has not been removed.
  const statements = removed.split(/^- /m).flatMap((entry) => /^.*?(?=\*Upgrade:\*)/s.exec(entry) ?? []);
  return new Set([...statements.join().matchAll(/`([^`]+)`/g)].map(([, name = '']) => name));
}

const subjectOf = (line: string): string => line.split(': ')[0] ?? '';

/** Returns what is gone with a line: a field or value if its subject remains, and otherwise the subject. */
function nameOf(line: string, subjects: ReadonlySet<string>): string {
  const subject = subjectOf(line);
  const [, part] = /: (?:has label|has|may be) (.*)/.exec(line) ?? [];
  if (part !== undefined && subjects.has(subject)) return part;

  return subject.replace(/^(command .*(?= -)|command|scheduler \w+|metric) /, '');
}

function findUnannounced(
  released: readonly string[],
  present: readonly string[],
  changelog: string,
): readonly string[] {
  const kept = new Set(present);
  const gone = released.filter((line) => !kept.has(line));
  // A command's options go with it, and so do a field's own fields.
  const outermost = gone.filter(
    (line) => !gone.some((parent) => line.startsWith(parent) && /^[ :.[]/.test(line.slice(parent.length))),
  );

  const [subjects, removed] = [new Set(present.map(subjectOf)), removedNames(changelog)];
  return outermost.filter((line) => !removed.has(nameOf(line, subjects)));
}

test('each command, option, route, field and metric of the last release exists, or is in the changelog', async () => {
  const program = join(import.meta.dirname, 'surface.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [program], { maxBuffer: 2 ** 24 });

  const released = linesOf(read('released-surface.txt'));
  expect(released).toContain('command backup undo');
  expect(findUnannounced(released, linesOf(stdout), read('../../CHANGELOG.md'))).toEqual([]);
});

test.for([
  ['command plan stop', 'plan stop'],
  ['command backup copy --decrypt: takes no value', '--decrypt'],
  ['scheduler flag --tls: may be off', 'off'],
  ['scheduler variable NODE_COUNT: is --cluster-size', 'NODE_COUNT'],
  ['POST /v1/scale: answers 200', 'POST /v1/scale'],
  ['status --json: has archive.saving', 'archive.saving'],
  ['metric etcd_mesos_up: has label slot', 'etcd_mesos_up'],
] as const)('"%s" may go only if the newest section removes %s, with a step', ([line, name]) => {
  const present = ['command backup copy', 'scheduler flag --tls', 'status --json: has archive'];
  const entry = `- \`${name}\` is gone. *Upgrade:* none.\n`;
  const findIn = (text: string): readonly string[] =>
    findUnannounced([line], present, `## Unreleased\n\n${text}`);

  expect(findIn(`Removed:\n\n${entry}`)).toEqual([]);
  for (const text of [
    `Removed:\n\n- \`${name}\` is gone.\n`,
    `Removed:\n\n- \`other\` is gone. *Upgrade:* use \`${name}\`.\n`,
    `Removed:\n\nNew:\n\n${entry}`,
    `## 0.9\n\nRemoved:\n\n${entry}`,
  ])
    expect(findIn(text)).toEqual([line]);
});

test('a removed command or field covers its own parts, and no namesake', () => {
  const released = ['command pod', 'command pod list --json: takes no value', 'command pods'];
  const changelog = '## Unreleased\n\nRemoved:\n\n- `pod`. *Upgrade:* none.\n';
  expect(findUnannounced(released, [], changelog)).toEqual(['command pods']);
});
