import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ETCD_DEFECTS } from '../../src/protocol/etcd-defects.ts';
import { judgeVersion, parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';

const version = (text: string) =>
  parseEtcdVersion(`etcd Version: ${text}\nGit SHA: abc\nGo Version: go1.24\n`);

test.for([
  ['3.4.23', 3, 4, 23],
  ['3.5.0-rc.1', 3, 5, 0],
  ['3.6.12', 3, 6, 12],
] as const)('the output of etcd --version is parsed: %s', ([text, major, minor, patch]) => {
  expect(version(text)).toEqual({ major, minor, patch, text });
});

test.for(['', 'etcd: command not found', 'etcd Version: three', '{"version":"3.5.0"}'])(
  'other output is rejected, and shown in the message: %j',
  (output) => {
    expect(() => parseEtcdVersion(output)).toThrow(/unexpected output from etcd --version: "/);
  },
);

test.for(['3.3.27', '2.3.8', '4.0.0'])('etcd %s is not supported', (text) => {
  const { unsupported, refusal } = judgeVersion(version(text));
  expect(unsupported).toContain('not supported');
  expect(refusal).toBe(unsupported);
});

test.for([
  ['3.5.0', 13766, '3.5.3'],
  ['3.5.2', 13766, '3.5.3'],
  ['3.6.0-rc.1', 20340, '3.6.4'],
  ['3.6.0', 20340, '3.6.4'],
  ['3.6.3', 20340, '3.6.4'],
] as const)(
  'no cluster is created with etcd %s: the message describes the defect and suggests another version',
  ([text, issue, instead]) => {
    const { unsupported, refusal, warnings } = judgeVersion(version(text));
    expect(unsupported).toBeNull();
    expect(refusal).toContain(`etcd-io/etcd#${issue}`);
    expect(refusal).toContain(`use ${instead} or a later`);
    // Existing clusters keep running this version, with a warning.
    expect(warnings.join('\n')).toContain(`etcd-io/etcd#${issue}); fixed in ${instead}`);
  },
);

test.for([
  [
    '3.4.23',
    [
      15220, 15271, 15495, 15548, 17507, 17529, 17780, 18089, 19179, 20071, 20221, 20418, 20547, 20650, 21694,
      22340, 22386, 22867,
    ],
  ],
  ['3.4.45', [20071, 21694, 22340, 22386, 22867]],
  ['3.5.16', [18799, 19179, 20071, 20221, 20418, 20547, 20650, 20793, 21694, 22340, 22386, 22867, 23080]],
  ['3.5.30', [21694, 22340, 22386, 22867, 23080]],
  ['3.5.31', [22340, 22386, 22867, 23080]],
  ['3.6.4', [20418, 20547, 20650, 21694, 22340, 22867, 23080]],
  ['3.6.12', [22340, 22867, 23080]],
] as const)('etcd %s is supported, with warnings for its defects', ([text, issues]) => {
  const { refusal, warnings } = judgeVersion(version(text));
  expect(refusal).toBeNull();
  const found = warnings.flatMap((warning) => /etcd#(\d+)/.exec(warning)?.[1] ?? []).map(Number);
  expect(found.toSorted()).toEqual(issues);
});

test.for([
  ['3.4.41', ['q8m4', 'rfx7', 'x35m', 'xg4h']],
  ['3.4.45', ['xg4h']],
  ['3.5.27', ['q8m4', 'rfx7', 'x35m', 'xg4h']],
  ['3.5.28', ['x35m', 'xg4h']],
  ['3.5.30', ['xg4h']],
  ['3.5.33', []],
  ['3.6.8', ['q8m4', 'rfx7', 'x35m', 'xg4h']],
  ['3.6.9', ['x35m', 'xg4h']],
  ['3.6.11', ['xg4h']],
  ['3.6.14', []],
  ['3.7.0', ['xg4h']],
  ['3.7.1', []],
] as const)('etcd %s has warnings for the bypasses of its authorization', ([text, advisories]) => {
  const { refusal, warnings } = judgeVersion(version(text));
  expect(refusal).toBeNull();
  expect(warnings.flatMap((warning) => /\(GHSA-(\w+)/.exec(warning)?.[1] ?? [])).toEqual(advisories);
});

test('for every refused version there is a fixed one with the same minor version', () => {
  for (const { answer, affected } of ETCD_DEFECTS.filter((defect) => defect.answer === 'refuse')) {
    for (const range of Object.values(affected))
      expect([answer, range.fixedIn]).toEqual([answer, expect.any(Number)]);
  }
});

test('a newer minor version is supported, with a warning', () => {
  const { refusal, warnings } = judgeVersion(version('3.8.0'));
  expect(refusal).toBeNull();
  expect(warnings).toEqual([expect.stringContaining('newer')]);
});

test.for([
  ['empty range end', ['3.5.37', '3.6.18', '3.7.5']],
  ['once an alarm is raised', ['3.5.36']],
  ['has gone silent', ['3.5.37', '3.6.18', '3.7.5']],
  ['has received a snapshot', ['3.5.35', '3.6.15', '3.7.2']],
  ['entries of etcd 3.5', ['3.7.4']],
  ['old database may come back', ['3.5.37', '3.6.18', '3.7.5']],
] as const)('the warning "%s" ends with the releases that fix it', ([words, fixes]) => {
  const warningsOf = (text: string) =>
    judgeVersion(version(text)).warnings.filter((one) => one.includes(words));
  for (const fix of fixes) {
    const before = fix.replace(/\d+$/, (patch) => String(Number(patch) - 1));
    expect(warningsOf(before)).toEqual([expect.stringMatching(`[\\w)]; fixed in ${fix}$`)]);
    expect(warningsOf(fix)).toEqual([]);
  }
});

test('the image’s etcd has no warning', () => {
  const modules = readFileSync(new URL('../../docker/etcd/go.mod', import.meta.url), 'utf8');
  const [, text = ''] = /etcd\/server\/v3 v(\S+)/.exec(modules) ?? [];
  expect(judgeVersion(version(text)).warnings).toEqual([]);
});
