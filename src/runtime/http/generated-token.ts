import { randomBytes } from 'node:crypto';
import { constants, open } from 'node:fs/promises';
import path from 'node:path';
import { jsonOf, readBody } from '../../base/body.ts';
import { portOf } from '../../base/http-address.ts';
import type { HttpTransport } from '../../base/ports.ts';
import { isSame, PROOF_HEADER } from '../../protocol/api/api-trust.ts';
import {
  ownershipProofOf,
  TOKEN_FILE_PATH,
  tokenFileNameOf,
  tokenFileSchema,
} from '../../protocol/api/generated-token.ts';

const ANSWER_BYTES_MAX = 16 * 1024;
const FILE_BYTES_MAX = 256;

/**
 * Returns the generated token of the service at a loopback URL, and the URL to which alone it may be sent. Returns `null`
 * if there is none that this user can read. Rejects with an `HttpTransportError`.
 */
export async function findGeneratedToken(
  http: HttpTransport,
  base: string,
  signal: AbortSignal,
): Promise<{ readonly base: string; readonly token: string } | null> {
  const nonce = randomBytes(16).toString('base64url');
  const request = { url: base + TOKEN_FILE_PATH, headers: { [PROOF_HEADER]: nonce }, signal };
  const { body } = await http.request({ method: 'GET', ...request });
  const { text } = await readBody(body, ANSWER_BYTES_MAX);
  const answer = tokenFileSchema.safeParse(jsonOf(text)).data;

  // Any program may listen there, so it must not choose freely what is opened.
  const url = new URL(base);
  if (answer === undefined || path.basename(answer.file) !== tokenFileNameOf(portOf(url))) return null;

  const token = await readTokenFile(answer.file);
  if (token === null) return null;

  // Different programs can listen at the two addresses of localhost.
  const hosts = url.hostname === 'localhost' ? ['127.0.0.1', '[::1]'] : [url.hostname];
  const proven = hosts
    .map((host) => `${host}:${portOf(url)}`)
    .find((address) => isSame(answer.proof, ownershipProofOf(token, nonce, address)));
  return proven === undefined ? null : { base: `http://${proven}`, token };
}

/** Follows no link and waits for no pipe. Returns `null` if the file cannot be read. */
export async function readTokenFile(file: string): Promise<string | null> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const handle = await open(file, flags).catch(() => null);
  if (handle === null) return null;

  try {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(FILE_BYTES_MAX), 0, FILE_BYTES_MAX, 0);
    return buffer.toString('utf8', 0, bytesRead).trim() || null;
  } catch {
    return null;
  } finally {
    await handle.close();
  }
}
