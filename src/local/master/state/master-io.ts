import type { MasterInfo } from '../../../mesos/wire.ts';
import type { AgentToMaster, MasterToAgent } from '../../messages/messages.ts';
import type { Registry } from './registry.ts';

/** The master info that is sent to schedulers and published in ZooKeeper. */
export interface LocalMasterInfo extends MasterInfo {
  readonly id: string;
  readonly hostname: string;
  readonly port: number;
  /** The libprocess PID, such as `master@127.0.0.1:5050`. */
  readonly pid: string;
  /** The IPv4 address as a little-endian integer. */
  readonly ip: number;
}

export type MasterInput =
  /** A complete HTTP request. `exchange` is a unique request ID chosen by the caller. */
  | {
      readonly kind: 'request';
      readonly exchange: string;
      readonly method: string;
      /** The request path, including the query string. */
      readonly path: string;
      /** Header names are in lower case. */
      readonly headers: Readonly<Record<string, string>>;
      readonly body: string;
    }
  /** The client has closed its event stream. */
  | { readonly kind: 'stream-closed'; readonly exchange: string }
  /** A message from an agent. `link` is a unique connection ID chosen by the caller. */
  | { readonly kind: 'agent-message'; readonly link: string; readonly message: AgentToMaster }
  | { readonly kind: 'agent-link-lost'; readonly link: string }
  /**
   * This master has won the election and must restore its state from `registry` (`null` if nothing was stored). This
   * input is ignored if the master is already the leader.
   */
  | { readonly kind: 'elected'; readonly registry: Registry | null }
  /** Another master is now the leader, or there is no leader (`null`). Used only with multiple masters. */
  | { readonly kind: 'leader'; readonly leader: LocalMasterInfo | null }
  | { readonly kind: 'tick' };

export type MasterOutput =
  /** The complete response to a request. */
  | {
      readonly kind: 'respond';
      readonly exchange: string;
      readonly status: number;
      /** Header names are in lower case. */
      readonly headers: Readonly<Record<string, string>>;
      readonly body: string;
    }
  /** The status and headers of a response whose body is a long-lived RecordIO stream. */
  | {
      readonly kind: 'open-stream';
      readonly exchange: string;
      readonly status: number;
      readonly headers: Readonly<Record<string, string>>;
    }
  /** One JSON record for an open stream. The caller adds the RecordIO framing. */
  | { readonly kind: 'record'; readonly exchange: string; readonly json: string }
  | { readonly kind: 'close-stream'; readonly exchange: string }
  | { readonly kind: 'send'; readonly link: string; readonly message: MasterToAgent }
  /** Tells the caller to persist the registry before handling the next output. Used only with multiple masters. */
  | { readonly kind: 'store'; readonly registry: Registry }
  /** The master has lost leadership, so its process must exit. All further input is ignored. */
  | { readonly kind: 'exit'; readonly message: string };
