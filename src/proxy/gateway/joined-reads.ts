/*
 * Node.js hands over each TLS record alone, and etcd makes several for one response. Forwarding them one by one would
 * cost a system call, and wake the client, for each.
 */

/** Shared by all connections, so it holds the bytes of only one at a time. */
const buffer = Buffer.allocUnsafeSlow(256 * 1024);
let sizeBytes = 0;
let owner: Receiver | null = null;

/** `bytes` are valid only during the call. */
type Receiver = (bytes: Uint8Array) => void;

/**
 * Passes a TLS record to `receiver`, together with those that follow it in this turn of the event loop. It never waits
 * for bytes that have not arrived.
 */
export function joinRead(receiver: Receiver, record: Uint8Array): void {
  if (owner === null) setImmediate(flushReads);
  else if (owner !== receiver || sizeBytes + record.length > buffer.length) flushReads();
  owner = receiver;
  buffer.set(record, sizeBytes);
  sizeBytes += record.length;
}

/** Call this before acting on the end of a connection, which must not overtake its last bytes. */
export function flushReads(): void {
  const receiver = owner;
  const bytes = buffer.subarray(0, sizeBytes);
  owner = null;
  sizeBytes = 0;
  receiver?.(bytes);
}
