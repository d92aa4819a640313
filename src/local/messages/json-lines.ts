/** The maximum line length. It is large because an agent's registration message lists all of the agent's tasks. */
const LINE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Parses a stream that has one JSON value per line.
 * @param onValue called synchronously for each value
 * @returns a function that consumes the next chunk. The function throws a `SyntaxError` for invalid JSON or a
 * `RangeError` for an overlong line. The caller must close the stream after either error.
 */
export function createJsonLineReader(onValue: (value: unknown) => void): (chunk: Uint8Array) => void {
  let pieces: Uint8Array[] = [];
  let sizeBytes = 0;
  return (chunk) => {
    let rest = chunk;
    for (let end = rest.indexOf(0x0a); end >= 0; end = rest.indexOf(0x0a)) {
      const line = Buffer.concat([...pieces, rest.subarray(0, end)]).toString('utf8');
      pieces = [];
      sizeBytes = 0;
      rest = rest.subarray(end + 1);
      if (line !== '') onValue(JSON.parse(line));
    }
    if (rest.length === 0) return;
    // Copy the bytes, because the socket may reuse its buffer.
    pieces.push(Buffer.from(rest));
    sizeBytes += rest.length;
    if (sizeBytes > LINE_BYTES_MAX) throw new RangeError(`line is longer than ${LINE_BYTES_MAX} bytes`);
  };
}

export function toJsonLine(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}
