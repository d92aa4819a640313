import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { proxyUnitOf, unitOf } from '../../../src/install/setup/systemd.ts';
import {
  lastValue,
  listedWords,
  parseUnit,
  readDropIns,
  unforeseenSetting,
} from '../../../src/install/start/systemd-drop-ins.ts';
import { serviceEnvironment } from '../../../src/install/start/systemd-environment.ts';

const SERVICE = 'etcd-mesos-a';

let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'etcd-mesos-drop-ins-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function write(name: string, text: string): void {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), text);
}

const parse = (...lines: readonly string[]) => parseUnit(['[Service]', ...lines].join('\n'), SERVICE);

test('drop-ins of all folders apply in the order of their names, unless they are hidden or masked', async () => {
  write('run/service.d/10-all.conf', '[Service]\nUser=first\nSupplementaryGroups=a');
  write('etc/etcd-.service.d/20-prefix.conf', '[Service]\nSupplementaryGroups=b \\\n# no group\n "c"');
  write(`etc/${SERVICE}.service.d/30-own.conf`, '[Unit]\nGroup=no\n[Service]\r\n User = %N \r\n');
  write(`run/${SERVICE}.service.d/30-own.conf`, '[Service]\nGroup=hidden');
  write(`run/${SERVICE}.service.d/40-masked.conf`, '[Service]\nGroup=masked');
  symlinkSync('/dev/null', join(root, `etc/${SERVICE}.service.d/40-masked.conf`));
  write(`etc/${SERVICE}.service.d/50-old.conf.bak`, '[Service]\nGroup=old');
  write('etc/etcd-mesos-b.service.d/60-other.conf', '[Service]\nGroup=other');

  const dropIns = await readDropIns(SERVICE, [join(root, 'etc'), join(root, 'run'), join(root, 'none')]);
  expect(lastValue(dropIns, 'User')).toBe(SERVICE);
  expect(lastValue(dropIns, 'Group')).toBeUndefined();
  expect(listedWords(dropIns, 'SupplementaryGroups')).toEqual(['a', 'b', 'c']);
});

test.for([
  ['MemoryHigh=4G', null],
  ['ProtectHome=yes', null],
  ['LoadCredential=', null],
  ['ExecStartPre=/usr/bin/sudo mount /mnt', 'ExecStartPre'],
  ['AmbientCapabilities=CAP_DAC_READ_SEARCH', 'AmbientCapabilities'],
  ['OfLaterSystemd=yes', 'OfLaterSystemd'],
] as const)('with %s, the unforeseen setting is %s', ([line, expected]) => {
  expect(unforeseenSetting(parse(line))).toBe(expected);
});

test('the environment has every source in systemd’s order, without what is unset', async () => {
  write(
    'a.env',
    `# COMMENT=1\nFILE=first\nQUOTED="x \\"y\\"\nINSIDE=1"\n SPACED = a b \r\nLONG=a\\\nb\nRAW='\\n'`,
  );
  write('b.env', 'FILE=second');
  symlinkSync('/dev/null', join(root, 'c.env'));
  symlinkSync('nowhere', join(root, 'd.env'));
  const assignments = parse(
    'Environment=RESET=1',
    'Environment=',
    `Environment=OWN=unit FILE=unit "WORDS=a b" GONE=1 EXACT=1 KEPT=1`,
    `EnvironmentFile=${root}/*.env`,
    `EnvironmentFile=-${root}/optional`,
    `EnvironmentFile=${root}/needed`,
    'EnvironmentFile=/planned',
    'PassEnvironment=PASSED',
    'UnsetEnvironment=GONE EXACT=1 KEPT=2',
  );

  const found = await serviceEnvironment(assignments, {
    ofManager: ['GLOBAL=1', 'OWN=manager'],
    passable: ['PASSED=1', 'PRIVATE=1'],
    planned: { '/planned': 'ONCE=1\n' },
  });
  expect(found).toEqual({
    missingFiles: [`${root}/needed`],
    variables: {
      GLOBAL: '1',
      OWN: 'unit',
      PASSED: '1',
      FILE: 'second',
      WORDS: 'a b',
      KEPT: '1',
      QUOTED: 'x "y"\nINSIDE=1',
      SPACED: 'a b',
      LONG: 'ab',
      RAW: '\\n',
      ONCE: '1',
    },
  });
});

test.for([
  ['/var/lib/proxy/etcd.sock', true],
  ['/etcd/etcd.sock', true],
  ['/etc/kubernetes/etcd.sock', false],
  ['/usr/local/var/proxy', false],
] as const)('a proxy that writes to %s has read-only system folders: %s', ([written, isProtected]) => {
  const unit = unitOf(proxyUnitOf('etcd', { writtenPaths: [written] }));
  expect([unit.includes('ProtectSystem'), unit.includes('NoNewPrivileges')]).toEqual([isProtected, true]);
});
