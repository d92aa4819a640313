import * as z from 'zod';
import { proofOf } from './api-trust.ts';

/*
 * How a command on a service's own host finds the token that the service has generated. The service names the file, and
 * proves that it knows what is in it. The proof covers the address at which the request arrived, so a program on another
 * port cannot pass it on as its own.
 */

export const TOKEN_FILE_PATH = '/v1/token-file';

export const tokenFileSchema = z.object({ file: z.string(), proof: z.string() });
export type TokenFileAnswer = z.infer<typeof tokenFileSchema>;

/** Standby schedulers may share a state directory, so the name has the port. */
export const tokenFileNameOf = (port: number): string => `api-${port}.token`;

/** @param address `HOST:PORT`, with an IP address as the host */
export function ownershipProofOf(token: string, nonce: string, address: string): string {
  return proofOf(token, `ownership\n${nonce}\n${address}`);
}
