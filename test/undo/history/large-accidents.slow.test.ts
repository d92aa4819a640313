import { expect, test } from 'vitest';
import type { LogFlags } from '../../../src/cli/history/history-flags.ts';
import { undoCommand } from '../../../src/cli/history/history-text.ts';
import { SummaryCommands } from '../../../src/cli/history/summary-commands.ts';
import { conclusionsJson } from '../../../src/cli/history/summary-json.ts';
import { conclusionLines } from '../../../src/cli/history/summary-text.ts';
import { at, object, terminating } from '../kube-values.ts';
import { gone, many, put, type Step, summarise } from './steps.ts';

const FLAGS = { archive: '/archive' } as LogFlags;
const commands = new SummaryCommands(FLAGS, ['/registry'], {});

test('the mark of a namespace outlasts the deletion of 105,000 objects', { timeout: 60_000 }, async () => {
  const contents = many(105_000, (n) => `configmaps/shop/c-${n}`).map((path) => gone(1, path));
  const { accidents } = await summarise([
    put(0, 'namespaces/shop', terminating('shop')),
    ...contents,
    gone(2, 'namespaces/shop'),
  ]);

  expect(accidents.map(({ keys, before }) => [keys, before])).toEqual([[105_001, 1n]]);
});

test('an owner is the cause of any number of dependents', { timeout: 60_000 }, async () => {
  const paths = many(105_000, (n) => `configmaps/shop/c-${n}`);
  const owned = object('c', ['apps/v1 Deployment/web']);
  const { accidents } = await summarise([
    ...paths.map((path) => put(0, path, owned)),
    gone(1, 'deployments/shop/web'),
    ...paths.map((path) => gone(60, path)),
  ]);

  expect(accidents.map(({ keys }) => keys)).toEqual([105_001]);
});

test('every marked object is counted', { timeout: 60_000 }, async () => {
  const marked = terminating('w');
  const { accidents } = await summarise(
    many(130_000, (n) => `example.com/widgets/shop/w-${n}`).map((path) => put(0, path, marked)),
  );

  expect(accidents.map(({ underWay, before }) => [underWay.length, before])).toEqual([[130_000, 1n]]);
});

test.for([
  [60, 3],
  [150, 1],
  [5_000, 2],
] as const)(
  'a burst in %i namespaces is counted whole, and a prefix selects it',
  async ([namespaces, each]) => {
    const paths = many(namespaces * each, (n) => `configmaps/n-${Math.floor(n / each)}/c-${n}`);
    const { accidents, unlisted, isPartial } = await summarise(paths.map((path, n) => gone(n / 100, path)));

    expect([accidents.map(({ keys }) => keys), unlisted, isPartial]).toEqual([[paths.length], 0, false]);
    expect(accidents.map((accident) => commands.forAccident(accident))).toEqual([
      expect.stringContaining(
        `undo --prefix /registry/ --to 1 --until ${paths.length + 1} --before-deletion`,
      ),
    ]);
  },
);

test('a small part of a burst stays with it when deletions must be forgotten, and the summary says that some were', async () => {
  const others = many(2_500, (n) => `configmaps/n-${n}/c`).flatMap((path, n): Step[] => [
    gone(100 + 20 * n, `${path}1`),
    gone(100 + 20 * n, `${path}2`),
  ]);
  const found = await summarise([
    gone(0, 'clusterroles/web'),
    ...many(5, (n) => `configmaps/shop/c-${n}`).map((path) => gone(0, path)),
    ...others,
  ]);

  expect(found.accidents[0]).toMatchObject({ keys: 6, before: 1n });
  expect(conclusionLines(found, commands, ['/registry']).join('\n')).toContain('may be PARTIAL');
  expect([...conclusionsJson(found, commands)][0]).toMatchObject({ partial: true });
});

test('a marked object is gone, however many keys its revision deletes before it', async () => {
  const keys = [...many(10_001, (n) => at(`configmaps/shop/c-${n}`)), at('namespaces/shop')];
  const { accidents } = await summarise([
    put(0, 'namespaces/shop', terminating('shop')),
    [1, 'deleted', keys],
  ]);

  expect(accidents.flatMap(({ underWay }) => underWay)).toEqual([]);
});

test('no command has a name that a shell would cut at a zero byte', async () => {
  const { accidents, listed } = await summarise([gone(0, 'clusterroles/a\0x')]);
  const proposed = [
    ...accidents.map((accident) => commands.forAccident(accident)),
    ...listed.map((deletion) => commands.forDeletion(deletion)),
  ];

  const byPrefix = expect.stringContaining('undo --prefix /registry/clusterroles/ ');
  expect(proposed).toEqual([byPrefix, byPrefix]);
  expect(undoCommand(FLAGS, { kind: 'key', text: at('clusterroles/a\0x') }, { to: 1 })).toMatch(
    /^# No command/,
  );
});

test('a command begins with its key', () => {
  expect(undoCommand(FLAGS, { kind: 'key', text: '/app/a' }, { to: 7, overwrite: true })).toBe(
    'etcd-mesos backup undo /app/a --to 7 --overwrite --archive /archive',
  );
});
