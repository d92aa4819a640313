import { encodeFields } from '../../etcd/protobuf.ts';
import { crc32c } from '../backend/crc32c.ts';
import {
  ENTRY,
  FRAME_HEADER_BYTES,
  paddingMark,
  paddingOf,
  type RaftPosition,
  RECORD,
  type WalOwner,
} from './format.ts';

/** Encodes the records of one log. The checksums form a chain, so the results must be written in call order. */
export class WalEncoder {
  #crc = 0;

  /** The records that begin every segment. */
  segmentStart({ memberId, clusterId }: WalOwner): Buffer {
    return Buffer.concat([
      this.#frame(RECORD.crc),
      this.#frame(RECORD.metadata, message([memberId, clusterId])),
    ]);
  }

  entry({ term, index }: RaftPosition, data?: Uint8Array): Buffer {
    return this.#frame(RECORD.entry, message([ENTRY.normal, term, index], data));
  }

  /** The HardState of a member that has not voted in this term. */
  hardState(term: number, commitIndex: number): Buffer {
    return this.#frame(RECORD.hardState, message([term, 0, commitIndex]));
  }

  snapshot({ term, index }: RaftPosition, confState?: Uint8Array): Buffer {
    return this.#frame(RECORD.snapshot, message([index, term], confState));
  }

  #frame(type: number, data?: Uint8Array): Buffer {
    if (data !== undefined) this.#crc = crc32c(data, this.#crc);
    const record = message([type, this.#crc], data);
    const frame = Buffer.alloc(FRAME_HEADER_BYTES + record.length + paddingOf(record.length));
    frame.writeUInt32LE(record.length, 0);
    frame.writeUInt32LE(paddingMark(record.length), 4);
    record.copy(frame, FRAME_HEADER_BYTES);
    return frame;
  }
}

/**
 * Encodes a WAL message: integer fields, then an optional bytes field. As in etcd, fields that are 0 are written too.
 */
function message(integers: readonly (number | bigint)[], bytes?: Uint8Array): Buffer {
  const parts = integers.map((value, position) =>
    value > 0 ? encodeFields([[position + 1, BigInt(value)]]) : Buffer.of((position + 1) << 3, 0),
  );
  if (bytes !== undefined) parts.push(encodeFields([[integers.length + 1, bytes]]));
  return Buffer.concat(parts);
}
