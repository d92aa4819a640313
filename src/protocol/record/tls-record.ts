import * as z from 'zod';
import { operatorName, wallMs } from '../identifiers.ts';
import { issuedListSchema } from '../tls/issued.ts';
import { authorityId, grantSchema, tlsSetupSchema, trustedAuthoritySchema } from '../tls/member-tls.ts';

/** What a seat's member runs with, or is being restarted with. */
export const seatTlsSchema = z.strictObject({
  ...tlsSetupSchema.shape,
  /** The member's public key, and the task that showed it first. Only a new task may bring another key. */
  key: z.strictObject({ publicKey: grantSchema.shape.publicKey, task: z.string().min(1) }).nullable(),
  /** How long a running task has shown another key than the certified one. */
  otherKeyMs: z.number().min(0).optional(),
  /** The certificates that the member has, or is about to get. */
  grant: grantSchema.nullable(),
});
export type SeatTls = z.infer<typeof seatTlsSchema>;

/** The TLS state of the cluster. It holds nothing secret. */
export const tlsRecordSchema = z.strictObject({
  /** The state that the cluster has, or is being switched to. */
  wanted: z.enum(['required', 'off']),
  /** Whether the client ports still serve the scheme from before the switch. Only an operator ends that. */
  keepsOldScheme: z.boolean(),
  /** Counts the changes of setups and revocations. A volume with a higher number shows that the record is old. */
  revision: z.number().int().min(1),
  /** The trusted authorities, oldest first. There are several while the authority is being replaced. */
  authorities: z.array(trustedAuthoritySchema).max(8),
  /** The authority that signs, and since when. `null` until the first authority exists. */
  signer: z.strictObject({ id: authorityId, sinceMs: wallMs }).nullable(),
  /** Whether the scheduler is to create an authority. */
  wantsAuthority: z.boolean(),
  /** Whether the members are to trust only the signer. */
  dropsOld: z.boolean(),
  /** The authorities whose rotation an operator has taken back. One that has signed is trusted until nobody needs it. */
  abandoned: z.array(authorityId).max(8).optional(),
  issued: issuedListSchema,
  /** The serial numbers that the members had as revoked when a lost record was rebuilt. */
  inheritedRevocations: z.array(z.string().min(1)).max(1024),
  /** Set until an operator confirms a state that only the archive knew. It is the time at which it was archived. */
  archivedAtMs: wallMs.optional(),
  /** The switch or the replacement of the authority that is in progress. Owner: updates/tls-rounds.ts */
  change: z
    .strictObject({
      by: operatorName,
      openedAtMs: wallMs,
      /** Whether an operator allowed restarts that interrupt the quorum. */
      forced: z.boolean(),
      /** Whether an operator allowed locking out the clients and members that need an old authority. */
      locksOut: z.literal(true).optional(),
      /** How long nothing has stood in the way of the next restart. */
      steadyMs: z.number().min(0),
    })
    .nullable(),
});
export type TlsRecord = z.infer<typeof tlsRecordSchema>;

/** The part of the TLS state that the archive keeps, and the time at which it was stored there. */
export const archivedTlsSchema = tlsRecordSchema
  .pick({ revision: true, authorities: true, signer: true, issued: true, inheritedRevocations: true })
  .extend({ atMs: wallMs })
  .strip();
export type ArchivedTls = z.infer<typeof archivedTlsSchema>;
