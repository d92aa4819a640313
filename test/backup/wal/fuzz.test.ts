import type { Wal } from '../../../src/backup/wal/reader.ts';
import { fuzzTest } from '../../fuzz.ts';
import type { RandomStream } from '../../sim/prng.ts';
import { frameOffsets, RECORDED_LOGS, read, recordedLog, type Segments, writeLog } from './sample-logs.ts';

const SCRIPT = 'e1.1 e1.2 c1.1 e1.3 | c1.1 e2.2 c2.2 s2.2 e2.3 | c2.2 s3.9 c3.9 e3.10 e3.11 c3.10';

fuzzTest(
  'reads a prefix of an altered log, and reports any loss but a torn end',
  5000,
  { complete: 0.01, torn: 0.01, damaged: 0.01 },
  async () => {
    const logs = [
      ...RECORDED_LOGS.map(recordedLog),
      writeLog(SCRIPT),
      writeLog(SCRIPT, Buffer.alloc(200, 7)),
    ];
    const bases = await Promise.all(logs.map(async (log) => ({ log, prefixes: await prefixesOf(log) })));
    return async (random, reach) => {
      const { log, prefixes } = random.pick(bases);
      const [name, original] = random.pick([...log]);
      const bytes = altered(original, random);
      const wal = await read(new Map(log).set(name, bytes));
      const lost = prefixes.get(stateOf(wal));
      if (lost === undefined) throw new Error(`${stateOf(wal)} was never written`);
      if (wal.damage !== null) reach('damaged');
      else if (lost === null) reach('complete');
      else {
        const isAtEnd = name === [...log.keys()].at(-1) && !hasIntactFrame(original, bytes, lost);
        if (!isAtEnd) throw new Error('records were dropped silently');
        reach('torn');
      }
    };
  },
);

function stateOf({ owner, log, entries }: Wal): string {
  const listed = entries.map(({ type, term, index, crc }) => `${type}.${term}.${index}.${crc}`);
  return `${owner?.memberId} ${owner?.clusterId} ${log.last?.term}.${log.last?.index} ${log.commitIndex} ${listed}`;
}

/** Maps the state of each prefix to the end of the first frame that it lacks, or to `null` if it lacks nothing. */
async function prefixesOf(log: Segments): Promise<ReadonlyMap<string, number | null>> {
  const states = new Map<string, number | null>();
  const prefix = new Map<string, Buffer>();
  for (const [name, bytes] of log) {
    const offsets = frameOffsets(bytes);
    for (const [position, offset] of offsets.entries()) {
      states.set(
        stateOf(await read(prefix.set(name, bytes.subarray(0, offset)))),
        offsets[position + 1] ?? null,
      );
    }
  }
  return states;
}

function hasIntactFrame(original: Buffer, bytes: Buffer, from: number): boolean {
  const offsets = frameOffsets(original).filter((offset) => offset >= from);
  return offsets
    .slice(1)
    .some((end, position) =>
      original.subarray(offsets[position], end).equals(bytes.subarray(offsets[position], end)),
    );
}

function altered(original: Buffer, random: RandomStream): Buffer {
  const bytes = Buffer.from(original);
  const anywhere = (): number => random.integer(0, bytes.length - 1);
  const frame = (): number => random.pick(frameOffsets(original).slice(0, -1));
  const at = anywhere();
  const sector = at - (at % 512);
  const alterations: readonly (() => unknown)[] = [
    () => bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.integer(0, 7)), at),
    () => bytes.fill(random.integer(0, 255), at, Math.min(bytes.length, at + random.integer(1, 16))),
    () => bytes.fill(0, sector, Math.min(bytes.length, sector + 512)),
    () => bytes.fill(0, sector),
    () => original.copy(bytes, frame(), frame()),
    // The checksum covers neither the frame header nor the record's type.
    () => bytes.writeUInt8(random.integer(0, 255), frame() + random.integer(0, 7)),
    () => bytes.writeUInt8(random.integer(0, 6), frame() + 9),
  ];
  const isCut = random.chance(0.2);
  for (let count = random.integer(isCut ? 0 : 1, 2); count > 0; count -= 1) random.pick(alterations)();
  return isCut ? bytes.subarray(0, anywhere()) : bytes;
}
