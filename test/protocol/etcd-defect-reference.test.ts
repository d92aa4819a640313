import { expect, test } from 'vitest';
import { ETCD_DEFECTS, type EtcdDefect, type PatchRange } from '../../src/protocol/etcd-defects.ts';

test('docs/reference/etcd-versions.md is up to date', async () => {
  await expect(renderDefects()).toMatchFileSnapshot('../../docs/reference/etcd-versions.md');
});

const ANSWERS: Readonly<Record<EtcdDefect['answer'], string>> = {
  refuse: 'does not create or update clusters with this version; shows a warning if a cluster runs it',
  warn: 'shows a warning if a cluster runs it',
  compare: '[compares the members’ data](../troubleshoot.md#members-have-different-data)',
  avoid: 'avoids the cause',
};

function renderDefects(): string {
  const rows = ETCD_DEFECTS.map(({ affected, effect, issue, answer, givesWrongData }) => {
    const [name, folder] =
      typeof issue === 'number' ? [`#${issue}`, 'issues'] : [issue, 'security/advisories'];
    const link =
      issue === undefined ? '' : ` ([${name}](https://github.com/etcd-io/etcd/${folder}/${issue}))`;
    const refusal = givesWrongData === true ? 'needs `--allow-defective-etcd` for a new cluster; ' : '';
    return `| ${describeAffected(affected)} | ${effect}${link} | ${refusal}${ANSWERS[answer]} |`;
  });
  return [
    '# Defects of etcd releases',
    '',
    'Generated from `src/protocol/etcd-defects.ts` by `npm run docs`. It lists defects that affect what etcd-mesos does with',
    'etcd: replacing members, updates, backups, watches. Of the security advisories, it has only the bypasses of',
    'etcd’s authorization from 2026: follow',
    '[etcd’s advisories](https://github.com/etcd-io/etcd/security/advisories), and use the newest patch release.',
    '',
    '| versions | what happens | what etcd-mesos does |',
    '| --- | --- | --- |',
    ...rows,
    '',
    'A minor version that a row does not name is not affected.',
    '`etcd-mesos status` shows the warnings for the versions that members run. [update.md](../update.md#upgrade-etcd) describes',
    'how to upgrade.',
    '',
  ].join('\n');
}

function describeAffected(affected: EtcdDefect['affected']): string {
  return Object.entries(affected)
    .map(([minor, range]) => describeRange(`3.${minor}`, range))
    .join(', ');
}

function describeRange(minor: string, { from = 0, fixedIn }: PatchRange): string {
  if (fixedIn === undefined) return from === 0 ? `all ${minor}` : `${minor} from ${minor}.${from}`;
  const last = fixedIn - 1;
  return last === from ? `${minor}.${from}` : `${minor}.${from} to ${minor}.${last}`;
}
