import * as z from 'zod';
import { portOf, withoutBrackets } from '../../base/http-address.ts';
import { viewMemberSchema } from '../../protocol/api/endpoint-view.ts';

const { slot, seat, supervisor } = viewMemberSchema.shape;

/** A possible address of a member. An endpoint view provides all fields, but DNS may provide only the client URL. */
export const memberAddressSchema = z.object({
  ...viewMemberSchema.shape,
  slot: slot.nullable(),
  seat: seat.nullable(),
  supervisor: supervisor.nullable(),
  /** The cluster ID, if this is a member of a move's old cluster. */
  oldCluster: z.string().optional(),
});
export type MemberAddress = z.infer<typeof memberAddressSchema>;

export function bareAddress(client: string, supervisorUrl: string | null): MemberAddress {
  return { client, supervisor: supervisorUrl, slot: null, seat: null, zone: null, draining: false };
}

/** Returns the URL's host and port. An IPv6 address is returned without brackets. */
export function socketAddressOf(url: string): { readonly host: string; readonly port: number } {
  const parsed = new URL(url);
  return { host: withoutBrackets(parsed.hostname), port: portOf(parsed) };
}
