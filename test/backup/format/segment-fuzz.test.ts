import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect } from 'vitest';
import type * as z from 'zod';
import { ArchiveError } from '../../../src/backup/errors.ts';
import {
  bodyOf,
  COMPACT_KINDS,
  createCompactDecoder,
  createCompactEncoder,
} from '../../../src/backup/format/compact-frames.ts';
import {
  archiveDocumentSchema,
  decodeDocument,
  encodeDocument,
  epochDocumentSchema,
} from '../../../src/backup/format/documents.ts';
import { createFrameDecoder, createFrameEncoder, type Frame } from '../../../src/backup/format/frames.ts';
import { readSegment, readUnjoined } from '../../../src/backup/format/segment.ts';
import { fuzzTest } from '../../fuzz.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { createSegmentEncoder } from '../first-format/writers.ts';
import { sampleArchive, sampleRevisions, sampleWriter } from '../sample-log.ts';

/*
 * A buggy writer can produce frames that have a correct hash but invalid content. These tests compute the hashes after
 * corrupting the data, in order to exercise the checks that follow hash verification.
 */

fuzzTest(
  'a segment is decoded, or rejected with a clear error, whatever its frames contain',
  1000,
  { read: 0.01, corrupt: 0.01 },
  async () => {
    const bases = (await Promise.all((await sampleSegments()).map(toFirstFormat))).map((bytes) =>
      [...createFrameDecoder('sample')(bytes)].map(({ kind, read }) => ({
        kind,
        payload: read((payload) => payload),
      })),
    );
    return async (random, reach) => {
      const frames = alteredFrames(random.pick(bases), random);
      reach(await readAll(encoded(frames), random).catch(refusal));
    };
  },
);

fuzzTest(
  'a segment of format 2 is decoded, or rejected with a clear error, whatever its frames contain',
  1500,
  { read: 0.01, corrupt: 0.01 },
  async () => {
    const bases = await sampleSegments();
    const kinds = Object.keys(COMPACT_KINDS) as (keyof typeof COMPACT_KINDS)[];
    return async (random, reach) => {
      const bytes = random.pick(bases);
      const [{ hash, endBytes } = expect.fail('no header')] = createFrameDecoder('sample')(bytes);
      const frames = [
        ...createCompactDecoder('sample', { hash, sizeBytes: endBytes })(bytes.subarray(endBytes)),
      ];
      const encoder = createCompactEncoder(hash);
      const altered = (random.chance(0.2) ? random.shuffle(frames) : frames).map((frame) =>
        encoder.encode(
          kinds.find((name) => COMPACT_KINDS[name] === frame.kind && random.chance(0.95)) ??
            random.pick(kinds),
          random.chance(0.3) ? alteredBytes(bodyOf(frame), random) : bodyOf(frame),
        ),
      );
      reach(await readAll(Buffer.concat([bytes.subarray(0, endBytes), ...altered]), random).catch(refusal));
    };
  },
);

fuzzTest(
  'a document is decoded, or rejected with a clear error, whatever it contains',
  4000,
  { read: 0.002, corrupt: 0.002, unsupported: 0.002 },
  () => (random, reach) => {
    const { schema, document } = random.pick(DOCUMENTS);
    const bytes = alteredDocument(document, random);
    try {
      decodeDocument(schema, 'document', bytes);
      reach('read');
    } catch (error) {
      reach(refusal(error));
    }
  },
);

function refusal(error: unknown): string {
  if (error instanceof ArchiveError && error.message !== '') return error.code;
  throw error;
}

interface Part {
  readonly kind: Frame['kind'];
  readonly payload: Buffer;
}

/** Normal segments, with batches, proofs, gaps and ends. */
async function sampleSegments(): Promise<readonly Buffer[]> {
  const store = createMemoryArchiveStore();
  const log = await sampleWriter(await sampleArchive(store, 'a1', 2), 1, { segmentBytesMax: 2_500 });
  for (let from = 1n; from < 60n; from += 10n) {
    await log.write({
      atMs: 1,
      leases: [{ id: from, ttlSeconds: null }],
      revisions: sampleRevisions(from, from + 9n),
    });
    const proof = { revision: String(from), hash: 7, compactRevision: '1', etcdVersion: '3.5.30' };
    await log.writeProof({ ...proof, memberId: 'f', atMs: 3 });
  }
  await log.writeGap({ reason: 'lost', from: '61', to: '62' });
  await log.close();
  return [...store.objects].filter(([key]) => key.includes('/log/')).map(([, bytes]) => bytes);
}

async function toFirstFormat(segment: Buffer): Promise<Buffer> {
  const [first, ...items] = await Array.fromAsync(readUnjoined('sample', Readable.from([segment])));
  if (first?.kind !== 'header') expect.fail('no header');

  const encoder = createSegmentEncoder({ ...first.header, version: 1 });
  const parts = [encoder.begin()];
  for (const item of items) {
    if (item.kind === 'batch') parts.push(encoder.batch(item.batch));
    else parts.push(item.kind === 'proof' ? encoder.proof(item.proof) : encoder.end(0));
  }
  return Buffer.concat(parts);
}

function encoded(frames: readonly Part[]): Buffer {
  const encoder = createFrameEncoder();
  return Buffer.concat(frames.map(({ kind, payload }) => encoder.encode(kind, payload)));
}

function alteredFrames(base: readonly Part[], random: RandomStream): readonly Part[] {
  const frames = [...base];
  const at = random.integer(0, frames.length - 1);
  const frame = frames[at] ?? expect.fail('a segment has frames');
  switch (random.integer(0, 7)) {
    case 0: // duplicated, missing or reordered frames
      return random.chance(0.5) ? frames.toSpliced(at, 0, random.pick(frames)) : frames.toSpliced(at, 1);
    case 1:
      return random.shuffle(frames);
    case 2: // a frame of the wrong kind
      return frames.with(at, { ...frame, kind: random.pick(['header', 'batch', 'proof', 'end']) });
    default: {
      const payload =
        frame.kind === 'batch' ? alteredBytes(frame.payload, random) : alteredJson(frame, random);
      return frames.with(at, { ...frame, payload });
    }
  }
}

const SPECIAL = [0, 1, 0x7f, 0x80, 0xff];

function alteredBytes(base: Buffer, random: RandomStream): Buffer {
  const bytes = Buffer.from(base);
  const at = random.integer(0, bytes.byteLength - 1);
  switch (random.integer(0, 4)) {
    case 0:
      return bytes.subarray(0, at);
    case 1:
      return Buffer.concat([bytes, bytes.subarray(at)]);
    case 2:
      return bytes.fill(random.pick(SPECIAL), at, Math.min(bytes.byteLength, at + random.pick([2, 4, 8])));
    default:
      bytes[at] = random.integer(0, 255);
      return bytes;
  }
}

const VALUES = [null, true, '', 'x', '-1', '18446744073709551616', '1e3', 0, -1, 1.5, 2, 1e300, [], {}, [{}]];

/** Changes, removes or adds a property. The result is sometimes invalid JSON. */
function alteredJson({ payload }: { payload: Buffer }, random: RandomStream): Buffer {
  if (random.chance(0.2)) return alteredBytes(payload, random);
  const json = JSON.parse(payload.toString()) as Record<string, unknown>;
  alterMember(json, random);
  return Buffer.from(JSON.stringify(json));
}

function alterMember(json: Record<string, unknown>, random: RandomStream): void {
  const name = random.pick([...Object.keys(json), 'more']);
  const inner = json[name];
  if (typeof inner === 'object' && inner !== null && random.chance(0.7)) {
    alterMember(inner as Record<string, unknown>, random);
  } else if (random.chance(0.2)) delete json[name];
  else json[name] = random.pick(VALUES);
}

const POSITION = { sequence: 3, hash: 'ab'.repeat(32), lastRevision: '9' };
const DOCUMENTS: readonly { readonly schema: z.ZodType; readonly document: object }[] = [
  {
    schema: archiveDocumentSchema,
    document: { format: 'etcd-mesos archive', version: 1, archiveId: 'a1', owner: 'etcd', createdAtMs: 1 },
  },
  {
    schema: epochDocumentSchema,
    document: {
      format: 'etcd-mesos epoch',
      version: 1,
      archiveId: 'a1',
      epoch: 2,
      clusterId: 'abc',
      parent: { epoch: 1, forkRevision: '9', logEnd: POSITION },
      createdAtMs: 1,
    },
  },
];

/** Corrupts a document but keeps its hash valid, unless the corruption truncates or overwrites the bytes. */
function alteredDocument(base: object, random: RandomStream): Buffer {
  const whole = encodeDocument(base);
  if (random.chance(0.1)) return whole;
  if (random.chance(0.2)) return alteredBytes(whole, random);
  const json = structuredClone(base) as Record<string, unknown>;
  alterMember(json, random);
  if (random.chance(0.8)) return encodeDocument(json);
  const head = alteredBytes(encodeDocument(json).subarray(0, -69), random);
  return Buffer.from(
    `${head.toString('latin1')}${createHash('sha256').update(head).digest('hex')}"\n}\n`,
    'latin1',
  );
}

async function readAll(bytes: Buffer, random: RandomStream): Promise<string> {
  const cut = random.integer(0, bytes.byteLength);
  const parts = [bytes.subarray(0, cut), bytes.subarray(cut)];
  for await (const item of readSegment('segment', inParts(parts)))
    if (item.kind === 'batch') expect(item.batch.revisions).toHaveLength(item.times.length);
  return 'read';
}

async function* inParts(parts: readonly Buffer[]): AsyncGenerator<Buffer, void, undefined> {
  await Promise.resolve();
  yield* parts;
}
