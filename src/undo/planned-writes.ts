import type { EditableFile } from '../backup/bolt/file-port.ts';
import { bytesOf, decodeFields, encodeFields, type ProtoField, uint64Of } from '../etcd/protobuf.ts';
import type { ConditionalWrite } from '../etcd/undo-port.ts';
import type { Entry } from './history/entry.ts';
import { RecordSpool } from './history/record-spool.ts';
import type { WriteKind } from './treatment.ts';

export interface PlannedWrite extends ConditionalWrite {
  readonly kind: WriteKind;
}

/** Keeps the writes of an undo in a file, so that memory does not grow with their values. */
export class PlannedWrites {
  readonly #records: RecordSpool;

  constructor(file: EditableFile) {
    this.#records = new RecordSpool(file);
  }

  get sizeBytes(): number {
    return this.#records.sizeBytes;
  }

  /** Returns the number of the write. */
  async add(key: Buffer, ifModRevision: bigint, put: Entry | null): Promise<number> {
    const fields: ProtoField[] = [
      [1, key],
      [2, ifModRevision],
    ];
    if (put !== null) fields.push([3, put.value], [4, put.lease]);
    return await this.#records.add(encodeFields(fields));
  }

  async read(number: number): Promise<PlannedWrite> {
    const fields = decodeFields(await this.#records.read(number));
    const [key = new Uint8Array()] = bytesOf(fields, 1);
    const ifModRevision = uint64Of(fields, 2);
    const [value] = bytesOf(fields, 3);
    if (value === undefined) return { kind: 'prune', key, ifModRevision, put: null };

    const kind = ifModRevision === 0n ? 'bringBack' : 'revert';
    return { kind, key, ifModRevision, put: { value, lease: uint64Of(fields, 4) } };
  }
}
