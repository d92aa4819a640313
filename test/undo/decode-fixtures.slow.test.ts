import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openEnvelope } from '../../src/undo/kubernetes/api-types.ts';
import { messageJson } from '../../src/undo/kubernetes/protobuf-json.ts';
import { skipUnless } from '../needs.ts';

/* The folder `testdata` of the Go module k8s.io/api has each kind with every field set, in protobuf and in JSON. */

test('every field of every kind reads as Kubernetes’ own code writes it', (context) => {
  const directory = process.env['KUBERNETES_FIXTURES_DIR'] ?? '';
  skipUnless(context, directory !== '', 'KUBERNETES_FIXTURES_DIR, the folder testdata of k8s.io/api');
  let compared = 0;

  for (const file of globSync(join(directory, 'HEAD/*.pb'))) {
    const expected = JSON.parse(readFileSync(file.replace(/pb$/, 'json'), 'utf8')) as { metadata?: object };
    if (!('uid' in (expected.metadata ?? {}))) continue;

    const { apiVersion, kind, type, raw = Buffer.of() } = openEnvelope(readFileSync(file));
    const unknown = new Set<string>();
    expect.soft({ apiVersion, kind, ...messageJson(raw, type, unknown) }, file).toEqual(expected);
    expect.soft([...unknown], file).toEqual([]);
    compared += 1;
  }
  expect(compared).toBeGreaterThan(100);
});
