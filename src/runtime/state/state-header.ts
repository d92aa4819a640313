import { createHash } from 'node:crypto';
import { joinMessages, option, sentences } from '../../base/message.ts';
import { StateStoreError } from '../../base/ports.ts';

/**
 * A stored record consists of a header line followed by the record's bytes. An example header:
 *
 *     etcd-mesos-state 1 version=12 bytes=2048 sha256=9f86d0…
 */
const MAGIC = 'etcd-mesos-state 1';
const HEADER = /^etcd-mesos-state 1 version=([1-9]\d{0,15}) bytes=(\d{1,9}) sha256=([0-9a-f]{64})$/;
/** How many bytes of a state file to search for the end of the header. */
const HEADER_BYTES_MAX = 256;

export interface StateFile {
  readonly version: number;
  readonly bytes: Uint8Array;
}

export function encodeStateFile({ version, bytes }: StateFile): Uint8Array {
  const header = `${MAGIC} version=${version} bytes=${bytes.byteLength} sha256=${sha256(bytes)}\n`;
  return Buffer.concat([Buffer.from(header, 'ascii'), bytes]);
}

/** Throws a {@link StateStoreError} (`corrupt`) if the header, size or checksum is invalid. */
export function decodeStateFile(content: Uint8Array, path: string): StateFile {
  const end = content.subarray(0, HEADER_BYTES_MAX).indexOf(0x0a);
  const header = end < 0 ? null : HEADER.exec(Buffer.from(content.subarray(0, end)).toString('latin1'));
  if (header === null) throw corrupt(path, 'it does not start with the header of a state file');
  const [, version, sizeBytes, digest] = header;
  const bytes = content.subarray(end + 1);
  if (bytes.byteLength !== Number(sizeBytes)) {
    throw corrupt(path, `expected ${sizeBytes} bytes after the header, but found ${bytes.byteLength}`);
  }
  if (sha256(bytes) !== digest) throw corrupt(path, 'its checksum is wrong');
  return { version: Number(version), bytes };
}

/** Like {@link decodeStateFile}, with the advice that suits the note of an uninstall. */
export function decodeUninstallNote(content: Uint8Array, path: string): Uint8Array {
  try {
    return decodeStateFile(content, path).bytes;
  } catch (cause) {
    throw new StateStoreError(
      'corrupt',
      `the cluster was uninstalled, and ${path}, which says so, is damaged`,
      {
        cause,
        hint: 'To allow a new cluster, delete it.',
      },
    );
  }
}

function corrupt(path: string, problem: string): StateStoreError {
  return new StateStoreError('corrupt', `the state file ${path} is damaged: ${problem}`, {
    hint: joinMessages([
      'Restore the file from a copy. If the members are still running, you can instead ',
      sentences`move the file aside and start with ${option('--bootstrap', 'adopt')}.`,
    ]),
  });
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}
