import * as z from 'zod';
import { portOf, withoutBrackets } from '../../base/http-address.ts';
import { type EndpointView, viewMemberSchema } from '../../protocol/api/endpoint-view.ts';

const { slot, seat, supervisor } = viewMemberSchema.shape;

/** A possible address of a member. An endpoint view provides all fields, but DNS may provide only the client URL. */
export const memberAddressSchema = z.object({
  ...viewMemberSchema.shape,
  slot: slot.nullable(),
  seat: seat.nullable(),
  supervisor: supervisor.nullable(),
  /** The cluster ID, if this is a member of a move's old cluster. */
  oldCluster: z.string().optional(),
  /** Set if no scheduler has vouched for that, so that the member itself must tell its cluster. */
  isUnlisted: z.literal(true).optional(),
});
export type MemberAddress = z.infer<typeof memberAddressSchema>;

/** A member stays the same when its scheme changes, and some sources do not know the scheme. */
export const addressOf = ({ client }: MemberAddress): string => client.replace(/^https?:/, '');

export function bareAddress(client: string, supervisorUrl: string | null): MemberAddress {
  return { client, supervisor: supervisorUrl, slot: null, seat: null, zone: null, draining: false };
}

/** If the scheduler knows the old cluster only by other addresses, as while they are being changed, the proxy keeps its own. */
export function oldAddressesOf(
  { old, clusterId }: EndpointView,
  own: readonly string[],
): readonly MemberAddress[] {
  if (old === undefined) return [];
  const oldAt = (url: string): MemberAddress => ({ ...bareAddress(url, null), oldCluster: clusterId });
  const unlisted = old.clients.some((url) => own.includes(url)) ? [] : own;
  return [
    ...old.clients.map(oldAt),
    ...unlisted.map((url) => ({ ...oldAt(url), isUnlisted: true as const })),
  ];
}

/** Returns the URL's host and port. An IPv6 address is returned without brackets. */
export function socketAddressOf(url: string): { readonly host: string; readonly port: number } {
  const parsed = new URL(url);
  return { host: withoutBrackets(parsed.hostname), port: portOf(parsed) };
}
