import * as z from 'zod';
import { clusterOriginSchema } from '../cluster-origin.ts';
import { etcdId } from '../identifiers.ts';
import { OLD_URLS_MAX } from '../record/move.ts';

/*
 * The endpoint view tells proxies where the members are. The scheduler publishes it as `view` in
 * `/v1/endpoints/client` and in the ZooKeeper node `endpoints`. It contains no secrets. Readers ignore unknown fields.
 */

/** The framework label that holds the base URL of the active scheduler's API. */
export const API_LABEL = 'etcd_mesos_api';
/** The maximum number of members in a view. It equals the maximum number of seats in the cluster record. */
export const VIEW_MEMBERS_MAX = 32;

const httpUrl = z.url({ protocol: /^https?$/ }).max(1024);
const name = z.string().min(1).max(256);

export const viewMemberSchema = z.object({
  slot: name,
  seat: name,
  /** etcd's client URL. */
  client: httpUrl,
  supervisor: httpUrl,
  zone: z.string().max(256).nullable(),
  /** Whether the member is about to be removed, stopped or defragmented. If so, clients should use another member. */
  draining: z.boolean(),
  /** Set if it is draining only for a defragmentation, so that open streams may stay. Absent up to release 0.6. */
  defragmenting: z.boolean().optional(),
});
export type ViewMember = z.infer<typeof viewMemberSchema>;

export const endpointViewSchema = z.object({
  framework: name,
  /** The UUID that the scheduler created for the cluster. It stays the same in all epochs. */
  cluster: name,
  /** 0 stands for the old cluster of a move. */
  epoch: z.number().int().min(0),
  /** The etcd cluster ID of this epoch, in hexadecimal. */
  clusterId: etcdId,
  /** The generation of the scheduler that published the view. */
  generation: z.number().int().min(1),
  /** Increases whenever that scheduler changes the view. */
  counter: z.number().int().min(1),
  /** The base URL of that scheduler's API. */
  scheduler: httpUrl.nullable(),
  /** The `zk://` address of the node that holds the view, or `null` if the scheduler keeps its state in files. */
  zookeeper: z.string().max(8192).nullable(),
  /** All members of this epoch, including learners and members that are down. */
  members: z.array(viewMemberSchema).min(1).max(VIEW_MEMBERS_MAX),
  origin: clusterOriginSchema.optional(),
  /** Present in epoch 0, whose `members` are those that wait for the data. */
  old: z
    .object({
      clients: z.array(httpUrl).max(OLD_URLS_MAX),
      /** Asks the proxies to hold all requests, for at most `forMs` from when they first see it. */
      hold: z
        .object({
          id: etcdId,
          forMs: z.number().min(0),
          /** Set once the cut-over is committed. The hold then has no end. Absent up to release 0.7. */
          isCommitted: z.literal(true).optional(),
        })
        .nullable(),
      /** Asks each proxy to read from the members, which run the cluster of a rehearsal. */
      trial: z.object({ id: z.string().regex(/^[\w-]{1,64}$/), hasUsers: z.boolean() }).optional(),
    })
    .optional(),
});
export type EndpointView = z.infer<typeof endpointViewSchema>;

/** Compares two views of the same cluster. Returns a positive number if `a` is newer, and 0 if they are the same. */
export function compareViews(a: EndpointView, b: EndpointView): number {
  return a.epoch - b.epoch || a.generation - b.generation || a.counter - b.counter;
}
