import { describe, expect, test } from 'vitest';
import type { LogFlags } from '../../src/cli/history/history-flags.ts';
import { SummaryCommands } from '../../src/cli/history/summary-commands.ts';
import { conclusionsJson } from '../../src/cli/history/summary-json.ts';
import { conclusionLines } from '../../src/cli/history/summary-text.ts';
import type { Conclusions } from '../../src/undo/summary/summary.ts';
import { create, gone, many, put, readLate, type Step, summarise } from '../undo/history/steps.ts';
import { at, encrypted, object, terminating } from '../undo/kube-values.ts';
import { expectOneScreen, verbosely } from './one-screen.ts';

const COMMANDS = new SummaryCommands({ archive: '/a', to: 'head' } as LogFlags, ['/registry'], {});

const render = (conclusions: Conclusions): string =>
  conclusionLines(conclusions, COMMANDS, ['/registry']).join('\n');

async function textOf(steps: readonly Step[], from = 0): Promise<string> {
  const conclusions = await summarise(steps, from);
  return verbosely(() => render(conclusions));
}

/** The arguments of the proposed commands. */
async function proposed(steps: readonly Step[], from = 0): Promise<string[]> {
  return Array.from(
    (await textOf(steps, from)).matchAll(/backup undo (.*) --archive/g),
    ([, line = '']) => line,
  );
}

const podEnds = (second: number, name: string): Step[] => [
  put(second, `pods/shop/${name}`, terminating(name, ['apps/v1 ReplicaSet/web-1'])),
  gone(second, `pods/shop/${name}`),
];

describe('without --verbose', () => {
  const BUSY_HOUR = many(12, String).flatMap((n) => [
    gone(60 * Number(n), `configmaps/team-${n}/old`),
    put(60 * Number(n) + 20, `secrets/team-${n}/db`, encrypted('new')),
    create(60 * Number(n) + 30, `configmaps/team-${n}/new`, object('new')),
    ...podEnds(60 * Number(n) + 40, `web-1-${n}`),
  ]);
  const CONTENTS = ['secrets', 'configmaps', 'deployments'].flatMap((resource) =>
    many(20, (n) => `${resource}/bank/app-${n}`).map((path) => gone(901, path)),
  );
  const MARK = put(900, 'namespaces/bank', terminating('bank'));
  const screenOf = async (steps: readonly Step[]): Promise<string> =>
    `${render(await summarise(steps))}\nThe archive ends at revision 999.`;

  test('a deleted namespace comes first, on one screen that counts what it leaves out', async () => {
    const text = await screenOf([...BUSY_HOUR, MARK, ...CONTENTS, gone(902, 'namespaces/bank')]);

    expectOneScreen(text);
    expect(text).toMatch(
      /^The largest deletions:\n\(--verbose lists \d+ more deletions.\)\n\n {2}61 keys: namespace bank\n/,
    );
    expect(text).toMatch(/--verbose lists 9 more edits.*secret\/team-11\/db.*\nThe archive ends/s);
  });

  test('a deletion that can be stopped is shown, whatever else has happened', async () => {
    const text = await screenOf([...BUSY_HOUR, MARK, ...CONTENTS]);

    expectOneScreen(text);
    expect(text.match(/backup undo \S+ \S+/)?.[0]).toBe('backup undo --namespace bank');
  });

  test('routine deletions are shown if nothing else has happened', async () => {
    expect(await screenOf(podEnds(0, 'web-1-x'))).toContain('(routine)');
  });

  test('deletions that were archived late may belong together', async () => {
    const deletions = [gone(0, 'secrets/red/a'), gone(1, 'secrets/blue/a')];

    expect(await screenOf(readLate(0, 600, deletions))).toContain('archived late');
    expect(await screenOf(deletions)).not.toContain('archived late');
  });
});

describe('bursts', () => {
  const ADD_ON = [gone(0, 'clusterroles/a'), gone(1, 'secrets/shop/a'), gone(3, 'priorityclasses/a')];

  test('deletions at most two seconds apart get one command, and a later one gets its own', async () => {
    expect(await proposed([...ADD_ON, gone(5.1, 'secrets/bank/a')])).toEqual([
      '--object clusterrole/a --object secret/shop/a --object priorityclass/a --to 1 --until 4 --before-deletion',
      '--namespace bank --to 4 --until 5 --before-deletion',
    ]);
  });

  test('a Secret or a right that goes seconds before or after a burst gets its own command', async () => {
    const accident = [
      gone(5, 'secrets/shop/db'),
      gone(5, 'deployments/shop/web'),
      gone(9, 'configmaps/shop/web'),
    ];
    expect(
      await proposed([gone(0, 'secrets/shop/leaked'), ...accident, gone(14, 'rolebindings/shop/eve')]),
    ).toEqual([
      '--namespace shop --to 2 --until 5 --before-deletion',
      '--namespace shop --to 5 --until 6 --before-deletion',
      '--namespace shop --to 1 --until 2 --before-deletion',
    ]);
  });

  test('a burst is a row of its own in JSON, and its deletions keep theirs', async () => {
    expect([...conclusionsJson(await summarise(ADD_ON), COMMANDS)]).toMatchObject([
      { kind: 'deletion', command: expect.stringContaining(at('priorityclasses/a')) as string },
      { kind: 'deletion', namespace: 'shop' },
      { kind: 'deletion' },
      { kind: 'burst', deleted: 3, objects: ['clusterrole/a', 'secret/shop/a', 'priorityclass/a'] },
    ]);
  });

  test('a burst has more deletions than the list has room for', async () => {
    const [command, ...others] = await proposed(
      many(25, String).map((n) => gone(Number(n), `namespaces/n${n}`)),
    );
    expect([command?.match(/--object namespace/g)?.length, others]).toEqual([25, []]);
  });

  test('routine deletions and plain keys neither join nor bridge a pause', async () => {
    const between: Step[] = [...podEnds(1.5, 'web-1-x'), [1.5, 'deleted', ['/app/a']]];
    expect(await proposed([gone(0, 'secrets/red/a'), ...between, gone(3, 'secrets/blue/a')])).toHaveLength(3);
  });

  test('Nodes join only Nodes, and come after the other accidents', async () => {
    expect(
      await proposed([gone(0, 'minions/a'), gone(0, 'minions/b'), gone(1, 'deployments/shop/web')]),
    ).toEqual([
      '--namespace shop --to 3 --until 4 --before-deletion',
      '--prefix /registry/minions/ --cascade --to 1 --until 3 --before-deletion',
    ]);
  });

  test('a namespace is not proposed if it would select another deletion too', async () => {
    const held = 'configmaps/shop/held';
    const steps = [put(0, held, terminating('held')), gone(60, 'secrets/shop/leaked'), gone(120, held)];
    expect(await proposed(steps)).toContain(
      '--object configmap/shop/held --to 1 --until 4 --before-deletion',
    );
  });

  test('a pod whose owner is unknown is never named', async () => {
    const commands = await proposed([gone(0, 'pods/shop/web-1-x'), gone(0, 'clusterroles/a')]);
    expect(commands).toEqual([
      '--object namespace/shop --object clusterrole/a --to 1 --until 3 --before-deletion',
    ]);
  });
});

describe('a deletion gets no command', () => {
  test('if only controlled pods went', async () => {
    expect(await proposed([...podEnds(0, 'web-1-x'), ...podEnds(0, 'web-1-y')])).toEqual([]);
  });

  test('if only encrypted pods went that are named after a controller', async () => {
    const writes = [
      put(0, 'replicasets/shop/web-1', encrypted('set')),
      put(0, 'pods/shop/web-1-x', encrypted('pod')),
    ];
    expect(await proposed([...writes, gone(1, 'pods/shop/web-1-x')])).toEqual([]);
  });

  test('if the node was cordoned first', async () => {
    const cordon = put(0, 'minions/a', object('a', [], { spec: { unschedulable: true } }));
    expect(await proposed([cordon, gone(60, 'minions/a')])).toEqual([]);
  });
});

test.for([
  ['undone already', 0, object('a', [], {}, { creationTimestamp: '1970-01-01T00:00:01Z' })],
  ['created again', 1, object('b', [], {}, { creationTimestamp: '1970-01-01T00:01:00Z' })],
  ['undone already, or created again', 1, encrypted('a')],
] as const)('a deletion is marked as %s, with %i commands', async ([label, commands, value]) => {
  const steps = [gone(10, 'secrets/shop/a'), create(60, 'secrets/shop/a', value)];
  expect(await textOf(steps)).toContain(`1 key: secret shop/a (${label})`);
  expect(await proposed(steps)).toHaveLength(commands);
});

test('a deletion is not marked while one of its keys is missing', async () => {
  const steps: Step[] = [
    [0, 'deleted', ['/app/a', '/app/b']],
    [60, 'created', ['/app/a']],
  ];
  expect(await textOf(steps)).toContain('2 keys: /app/\n');
});

test('a claim that goes with the pod of a StatefulSet is named', async () => {
  const claim = 'persistentvolumeclaims/shop/data-db-0';
  const text = await textOf([
    put(0, 'pods/shop/db-0', terminating('db-0', ['apps/v1 StatefulSet/db'])),
    gone(2, 'pods/shop/db-0'),
    put(2, claim, terminating('data', ['Pod/db-0'])),
    gone(3, claim),
  ]);
  expect(text).toContain('2 keys: pod shop/db-0, persistentvolumeclaim shop/data-db-0 (routine)');
});

describe('edits', () => {
  const WEB = 'deployments/shop/web';
  const timeAt = (second: number): string => new Date(1000 * second).toISOString();
  /** @param written the seconds at which a client and the controller last wrote */
  const web = (replicas: number, ready: number, [client = 0, controller = 0]: readonly number[]): string =>
    object(
      'web',
      [],
      { spec: { replicas }, status: { ready } },
      {
        managedFields: [
          { manager: 'kubectl', time: timeAt(client) },
          { manager: 'kube-controller-manager', subresource: 'status', time: timeAt(controller) },
        ],
      },
    );

  test('an edit gets the command that reverts it, and the status updates around it do not', async () => {
    const steps = [
      put(100, WEB, web(2, 2, [0, 100])),
      put(110, WEB, web(0, 2, [0, 100])),
      put(111, WEB, web(0, 0, [0, 111])),
    ];
    expect(await proposed([...steps, ...podEnds(112, 'web-1-x')])).toEqual([
      '--object deployment/shop/web --to 2 --overwrite',
    ]);
  });

  test.for([
    ['generation', (step: number) => ({ generation: step })],
    ['times', (step: number) => ({ managedFields: [{ manager: 'kubectl', time: timeAt(step) }] })],
  ] as const)('an undo shows in the %s, and no command takes it back', async ([, metadataAt]) => {
    const version = (step: number): string => object('web', [], { spec: { step } }, metadataAt(step));
    const steps = [put(900, WEB, version(2)), put(910, WEB, version(3)), put(920, WEB, version(2))];

    expect(await proposed(steps)).toEqual(['--object deployment/shop/web --to 1 --overwrite']);
    expect(await textOf(steps)).toMatch(
      /revision 4 \(back to an earlier value\)\n\n.*revision 3 \(undone already\)/,
    );
  });

  test.for([
    ['the log lacks the value that comes back', [], 20],
    ['all was written within one second', [1], 10],
  ] as const)('an undo that raises the generation is recognised if %s', async ([, known, edited]) => {
    const version = (generation: number, step: number, second: number): string =>
      object(
        'web',
        [],
        { spec: { step } },
        { generation, managedFields: [{ manager: 'kubectl', time: timeAt(second) }] },
      );
    const text = await textOf([
      ...known.map((generation) => create(10, WEB, version(generation, 1, 10))),
      put(edited, WEB, version(2, 2, edited)),
      put(30, WEB, version(3, 1, 10)),
    ]);

    expect(text).toMatch(/\(back to an earlier value\)\n\n.*\(undone already\)/);
    expect(text).not.toContain('backup undo');
  });

  test('an edit is found although the log does not have the value before it', async () => {
    expect(await proposed([put(900, WEB, web(0, 2, [0, 100]))])).toHaveLength(1);
  });

  test('what Kubernetes writes into a spec is no edit', async () => {
    const claim = (volumeName: string, ...managers: string[]): string =>
      object(
        'c',
        [],
        { spec: { volumeName } },
        { managedFields: managers.map((manager) => ({ manager, time: timeAt(0) })) },
      );
    const path = 'persistentvolumeclaims/shop/data';
    const text = await textOf([
      create(0, path, claim('', 'kubectl')),
      put(1, path, claim('disk', 'kubectl', 'kube-controller-manager')),
    ]);
    expect(text).toMatch(/The latest creations:\n\n {2}persistentvolumeclaim shop\/data at .*, revision 2$/m);
    expect(text).not.toContain('backup undo');
  });

  test('objects with an owner, and those that are rewritten all the time, are left out', async () => {
    const busy = many(20, String).map((n) =>
      put(Number(n), 'configmaps/shop/busy', object('busy', [], { data: { n } })),
    );
    const owned = put(30, 'secrets/shop/owned', object('owned', ['ClusterRole/a']));
    expect(await proposed([put(0, 'secrets/shop/db', encrypted('new')), ...busy, owned])).toEqual([
      '--object secret/shop/db --to 1 --overwrite',
    ]);
  });

  test('the edit of a Namespace is reverted by its key, which leaves its contents alone', async () => {
    expect(await textOf([put(900, 'namespaces/shop', object('shop'))])).toMatch(
      /undo \/registry\/namespaces\/shop --to 1 --overwrite /,
    );
  });

  test('an edit before the period is not listed', async () => {
    expect(await proposed([put(0, 'secrets/shop/db', object('db'))], 1)).toEqual([]);
  });
});

describe('an encrypted definition that was only written', () => {
  const definition = (plural: string): string =>
    `apiextensions.k8s.io/customresourcedefinitions/${plural}.argoproj.io`;
  const deletionAt = (second: number): Step[] => [
    put(second, definition('applications'), encrypted('marked')),
    put(second, definition('applications'), encrypted('in progress')),
    gone(second, 'argoproj.io/applications/shop/web'),
    gone(second + 1, definition('applications')),
  ];
  const written = (second: number): Step => put(second, definition('appprojects'), encrypted('status'));

  test.for([
    ['before', [written(0), ...deletionAt(6)], '--to 2 --until 6'],
    ['during', deletionAt(6).toSpliced(2, 0, written(6)), '--to 1 --until 6'],
    ['after', [...deletionAt(6), written(9)], '--to 1 --until 5'],
  ] as const)('%s the deletion of another is no part of it', async ([, steps, period]) => {
    expect(await textOf(steps)).toContain('2 keys: customresourcedefinition applications.argoproj.io\n');
    expect(await proposed(steps)).toEqual([
      `--object customresourcedefinition/applications.argoproj.io ${period} --before-deletion`,
    ]);
  });

  const project = 'argoproj.io/appprojects/shop/default';
  const installed = [create(0, definition('appprojects'), encrypted('new')), written(0)];
  const established = put(0, definition('appprojects'), encrypted('established'));

  test.for([
    ['an edit', [written(0)]],
    ['its installation', [...installed, established, create(1, project, encrypted('new'))]],
  ] as const)('by %s is not being deleted because one of its objects goes', async ([, steps]) => {
    const { listed } = await summarise([...steps, gone(20, project)]);
    expect(listed).toMatchObject([{ roots: [{ object: { key: at(project) } }], underWay: [] }]);
  });

  test('is being deleted if its status was written too before one of its objects goes', async () => {
    const restored = create(0, definition('applications'), encrypted('old'));
    const { listed } = await summarise([restored, ...deletionAt(6).slice(0, -1)]);
    expect(listed).toMatchObject([
      { before: 2n, underWay: [{ object: { name: 'applications.argoproj.io' } }] },
    ]);
  });
});
