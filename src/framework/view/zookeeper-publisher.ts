import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { createLatestWriter, WRITE_RETRY_MS } from '../../base/latest-writer.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { EndpointsNode } from '../../zookeeper/endpoints-node.ts';

/** The content of the ZooKeeper node. */
export type NodeEndpoints = PublishedView['endpoints'] & { readonly view: EndpointView | null };

/** Keeps the endpoints in ZooKeeper up to date. */
export interface EndpointPublisher {
  /** Writes the endpoints in the background if they have changed. */
  update(endpoints: NodeEndpoints | null): void;
  /** Stops publishing. Resolves when no write is in progress. */
  stop(): Promise<void>;
}

const WRITE_TIMEOUT_MS = 10_000;

/**
 * Writes the node when this scheduler becomes active and whenever the endpoints change. The node is left unchanged until
 * the cluster has formed.
 */
export function createEndpointPublisher({
  node,
  isActive,
  clock,
  log,
}: {
  readonly node: EndpointsNode;
  readonly isActive: () => boolean;
  readonly clock: Clock;
  readonly log: Logger;
}): EndpointPublisher {
  const writer = createLatestWriter({
    stored: null,
    write: (text, stopped) =>
      withDeadline(clock, WRITE_TIMEOUT_MS, stopped, () => node.write(text, isActive)),
    onError: (error) =>
      log.warn('failed to publish the endpoints', { error: describeError(error), retryMs: WRITE_RETRY_MS }),
    clock,
  });
  return {
    update(endpoints) {
      if (endpoints !== null && endpoints.client.length > 0) writer.set(`${JSON.stringify(endpoints)}\n`);
    },
    stop: writer.stop,
  };
}
