/** A file that can be read at any offset. */
export interface ReadableFile {
  readonly sizeBytes: number;
  /** Reads into `target`, starting at `offset`. Returns the number of bytes read. Short reads occur only at EOF. */
  readAt(target: Uint8Array, offset: number): Promise<number>;
}

/** A file that can be written at any offset. The code that opened the file must call fsync. */
export interface WritableFile {
  /** Writes all of `bytes`. The caller must not modify `bytes` until the promise resolves. */
  writeAt(bytes: Uint8Array, offset: number): Promise<void>;
}

/** A file that is modified in place. `sizeBytes` reflects every write and truncation. */
export interface EditableFile extends ReadableFile, WritableFile {
  /** Shortens the file to `sizeBytes`. */
  truncate(sizeBytes: number): Promise<void>;
}
