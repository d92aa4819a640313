import * as z from 'zod';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import type { ZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { type EndpointView, endpointViewSchema } from '../../protocol/api/endpoint-view.ts';
import type { ZooKeeper } from '../../zookeeper/port.ts';
import type { MemberAddress } from '../members/address.ts';
import type { MemberTable } from '../members/member-table.ts';
import { ProxyError } from '../proxy-error.ts';
import type { SourceBoard } from './source-board.ts';

/** The ways in which a proxy can find its cluster. A source that is not configured is `null` or empty. */
export interface Sources {
  /** Views of other frameworks are rejected. `null` accepts whichever framework the given schedulers run. */
  readonly frameworkName: string | null;
  /** The base URLs of scheduler APIs. */
  readonly schedulers: readonly string[];
  readonly master: {
    /** Reads the API's address from the framework's label. */
    findScheduler(signal: AbortSignal): Promise<string>;
    /** Reads all agents and tasks, which is expensive for the master. */
    findMembers(signal: AbortSignal): Promise<readonly MemberAddress[]>;
  } | null;
  readonly findInDns: (() => Promise<readonly MemberAddress[]>) | null;
  /** Connects without credentials. */
  readonly openZooKeeper: (servers: ZooKeeperUrl['servers']) => ZooKeeper;
}

/** The dependencies that the loops of all sources share. */
export interface Discovery extends Sources {
  readonly clock: Clock;
  readonly transport: HttpTransport;
  readonly table: MemberTable;
  readonly board: SourceBoard;
  /** The headers that tell the cluster's scheduler whether this proxy can serve. */
  readonly report: () => Readonly<Record<string, string>>;
}

/** The content of the ZooKeeper node and of `/v1/endpoints/client`. Earlier releases publish no view. */
export const endpointsSchema = z.object({ view: endpointViewSchema.nullish() });

/** Throws a {@link ProxyError} if the view is about another cluster, so that the proxy goes on looking for its own. */
export function offerView(table: MemberTable, view: EndpointView, from: string, place: string): void {
  const isOwn = table.offerView(view, from);
  if (!isOwn) throw new ProxyError('wrong-cluster', `${place} belongs to another cluster`);
}

/**
 * Returns the view, or throws a {@link ProxyError} if it is missing or describes another framework. Without a
 * configured name, the proxy stays with the first framework that it has found.
 */
export function viewIn(
  { view }: z.infer<typeof endpointsSchema>,
  place: string,
  discovery: Pick<Discovery, 'frameworkName' | 'table'>,
): EndpointView {
  const frameworkName = discovery.frameworkName ?? discovery.table.known.view?.framework ?? null;
  if (view == null)
    throw new ProxyError('not-found', `${place} has no endpoint view; upgrade the scheduler to this release`);
  if (frameworkName === null || view.framework === frameworkName) return view;
  throw new ProxyError(
    'wrong-framework',
    `${place} belongs to the framework ${view.framework}, not to ${frameworkName}`,
  );
}
