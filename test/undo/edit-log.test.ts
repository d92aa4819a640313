import { expect, test } from 'vitest';
import { editLine } from '../../src/cli/history/edit-text.ts';
import type { HistoryItem } from '../../src/undo/history/changes.ts';
import { readAuthorship } from '../../src/undo/kubernetes/authorship.ts';
import { Fields } from '../../src/undo/kubernetes/fields.ts';
import { objectKeyOf } from '../../src/undo/kubernetes/keys.ts';
import { EditLog } from '../../src/undo/summary/edit-log.ts';
import { isEdit } from '../../src/undo/summary/edits.ts';
import { nested } from './kube-values.ts';

/* The `managedFields` here are as kube-apiserver 1.34 writes them. */

const NOW_MS = Date.parse('2026-03-01T09:30:00Z');
const REPLICAS = { 'f:spec': { 'f:replicas': {} } };
const SYSTEM = 'kube-controller-manager';

const entry = (manager: string, agoS: number, fieldsV1: object, subresource?: string): object => ({
  manager,
  time: new Date(NOW_MS - agoS * 1000).toISOString(),
  fieldsV1,
  subresource,
});
const scale = (manager: string): object => ({ manager, fieldsV1: REPLICAS, subresource: 'scale' });
const status = (agoS: number): object => entry(SYSTEM, agoS, { 'f:status': {} }, 'status');

const value = (spec: object, managedFields: readonly object[], metadata: object = {}): Buffer =>
  Buffer.from(JSON.stringify({ kind: 'Any', metadata: { uid: '1', managedFields, ...metadata }, spec }));

/** Returns the program and the fields of each edit after the first value. */
async function editsOf(path: string, values: readonly Buffer[], onEncrypted?: () => void): Promise<string[]> {
  const key = Buffer.from(`/registry/${path}`);
  const kept: Buffer[] = [];
  const log = new EditLog({
    etcdPrefixes: ['/registry'],
    decryption: null,
    values: {
      add: async (record) => kept.push(Buffer.from(record)) - 1,
      read: async (at) => kept[at] ?? expect.unreachable(),
    },
    keysAt: async function* () {},
    onEncrypted,
  });
  const items = async function* (): AsyncGenerator<HistoryItem> {
    for (const [at, value] of values.entries()) {
      const change = at === 0 ? 'created' : 'changed';
      const event = {
        change,
        key,
        value,
        version: BigInt(at + 1),
        lease: 0n,
        keyValue: Buffer.of(),
      } as const;
      yield { kind: 'changes', revision: BigInt(at + 1), atMs: NOW_MS, events: [event] };
    }
  };

  const rows = await Array.fromAsync(log.read(items()));
  return rows.flatMap((row) =>
    row.kind === 'edit' && row.revision > 1n
      ? editLine(row, false).trim().split(/ +/).slice(4).join(' ')
      : [],
  );
}

test('an undo of a removal is not blamed on the program that once set the field', async () => {
  const whole = value({ replicas: 1 }, [entry('helm', 600, REPLICAS)]);
  const without = value({}, [entry('helm', 600, {})]);

  expect(await editsOf('deployments/shop/web', [whole, without, whole])).toEqual([
    '- spec.replicas (removed)',
    '- spec.replicas (added)',
  ]);
});

test('a removal is no undo, although the latest entry goes with it', async () => {
  const plain = value({}, [entry('helm', 600, {})]);
  const scaled = value({ replicas: 1 }, [entry('helm', 600, {}), entry('kubectl-patch', 0, REPLICAS)]);

  expect(await editsOf('deployments/shop/web', [plain, scaled, plain])).toEqual([
    'kubectl-patch spec.replicas (added)',
    '- spec.replicas (removed)',
  ]);
});

test('kubectl scale is named each time, and an autoscaler never', async () => {
  const managers = ['kubectl', 'kubectl', SYSTEM, SYSTEM];
  const values = [
    value({ replicas: 1 }, [entry('helm', 600, REPLICAS), status(5)]),
    ...managers.map((name, at) =>
      value({ replicas: at + 2 }, [entry('helm', 600, {}), scale(name), status(5)]),
    ),
  ];
  expect(await editsOf('deployments/shop/web', values)).toEqual(Array(2).fill('kubectl spec.replicas'));

  const object =
    objectKeyOf(Buffer.from('/registry/deployments/shop/web'), ['/registry']) ?? expect.unreachable();
  const read = values.map((each) => readAuthorship(object, Fields.ofValue(each)));
  const now = { revision: 1n, atMs: NOW_MS };
  const inSummary = read.slice(1).map((later, at) => isEdit(object, read[at] ?? null, later, now));
  expect(inSummary).toEqual([true, true, false, false]);
});

test('the labels that a Job gets with its first status are no edit', async () => {
  const created = entry('helm', 0, {});
  const values = [value({}, [created]), value({}, [created, status(0)], { labels: { 'job-name': 'a' } })];

  expect(await editsOf('jobs/shop/a', values)).toEqual([]);
});

test('the end of a taint is an edit unless the taint is one of Kubernetes', async () => {
  const untaint = (key: string): Promise<string[]> =>
    editsOf('minions/n1', [value({ taints: [{ key }] }, []), value({}, [])]);

  expect(await untaint('node.kubernetes.io/not-ready')).toEqual([]);
  expect(await untaint('example.com/gpu')).toHaveLength(1);
});

test('of an owned object, only the changes by other programs than its operator are edits', async () => {
  const owned = { ownerReferences: [{ apiVersion: 'example.com/v1', kind: 'Gadget', name: 'a', uid: '2' }] };
  const owns = { 'f:metadata': { 'f:ownerReferences': {} } };
  const values = [
    value({ replicas: 1 }, [entry('operator', 9, { ...owns, ...REPLICAS })], owned),
    value({ replicas: 2 }, [entry('operator', 9, owns), entry('kubectl-edit', 5, REPLICAS)], owned),
    value({ replicas: 1 }, [entry('operator', 0, { ...owns, ...REPLICAS })], owned),
  ];

  expect(await editsOf('deployments/shop/web', values)).toEqual(['kubectl-edit spec.replicas']);
});

test('a value that is too deep is named, and the later edits of its object are compared again', async () => {
  const withSpec = (spec: string, agoS: number): Buffer =>
    Buffer.from(String(value({}, [entry('kubectl', agoS, {})])).replace('"spec":{}', `"spec":${spec}`));
  const specs = ['{}', nested(10_000), '{"a":1}', '{"a":2}'];

  expect(
    await editsOf(
      'example.com/things/shop/a',
      specs.map((spec, at) => withSpec(spec, 9 - at)),
    ),
  ).toEqual([expect.stringContaining('200 levels'), expect.stringContaining('200 levels'), 'kubectl spec.a']);
});

test('a write that cannot be judged without a key is reported', async () => {
  const encrypted = Buffer.from('k8s:enc:secretbox:v1:key1:\n');
  let count = 0;

  await editsOf('deployments/shop/web', [encrypted, encrypted], () => {
    count += 1;
  });
  expect(count).toBe(2);
});
