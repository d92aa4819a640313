import * as z from 'zod';
import { wallMs } from '../identifiers.ts';
import { partsSchema } from './message-parts.ts';

/** The answer of `GET /v1/tls`, and the field `tls` of the view. */
export const tlsViewSchema = z.object({
  /** The state that the cluster has, or is being switched to. */
  wanted: z.enum(['required', 'off']),
  /** Whether a switch or a replacement of the CA is restarting members, or waiting to. */
  isChanging: z.boolean(),
  /** Whether any member serves clients without TLS. */
  servesPlain: z.boolean(),
  /** Whether any member serves clients with TLS. */
  servesTls: z.boolean(),
  /** What an operator should know. Unlike warnings, notices ask for no action. */
  notices: z.array(z.object({ code: z.string(), message: z.string(), parts: partsSchema })),
  /** The trusted CAs, oldest first. */
  authorities: z.array(
    z.object({
      id: z.string(),
      /** Present if it is the operator's own. */
      isGiven: z.literal(true).optional(),
      signs: z.boolean(),
      /** `null` until the scheduler has looked for the key. */
      hasKey: z.boolean().nullable(),
      notAfterMs: wallMs,
    }),
  ),
  members: z.array(
    z.object({
      slot: z.string(),
      /** `open`, `clients`, `peers` or `closed`. `null` if etcd is not known to run. */
      stage: z.string().nullable(),
      /** What the supervisor last reported. `null` if it has no certificate, or has not answered. */
      certificate: z.object({ authority: z.string(), renewAtMs: wallMs, notAfterMs: wallMs }).nullable(),
      /** Whether the supervisor has reported that it has stored every revocation, or needs none. */
      hasRevocations: z.boolean(),
    }),
  ),
  /** The certificates of clients and proxies, oldest first. */
  issued: z.array(
    z.object({
      name: z.string(),
      kind: z.string(),
      serial: z.string(),
      authority: z.string(),
      notAfterMs: wallMs,
      revokedAtMs: wallMs.nullable(),
    }),
  ),
});
export type TlsView = z.infer<typeof tlsViewSchema>;
