import { readdirSync, readFileSync } from 'node:fs';

/**
 * The directories of traffic recorded from real Mesos, as `*.jsonl` files with one entry per line. Each scheduler's
 * events appear in the order they were sent. A call appears after any events that arrived before its response.
 */
const FOLDERS = {
  /** The latest Mesos release. */
  '1.11': new URL('../data/mesos-traces-1.11/', import.meta.url),
  /** Mesos 1.12, which has not been released yet. */
  '1.12': new URL('../data/mesos-traces/', import.meta.url),
} as const;

export type MesosVersion = keyof typeof FOLDERS;
export const MESOS_VERSIONS = Object.keys(FOLDERS) as readonly MesosVersion[];

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };
export type JsonObject = { readonly [key: string]: Json };

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export interface TraceResponse {
  readonly status: number;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** The response body, parsed if it is JSON. Subscriptions have no body. */
  readonly body?: Json;
}

/** `t` is the time in milliseconds since the recording started. `scheduler` identifies the client. */
export type TraceEntry =
  | {
      readonly t: number;
      readonly kind: 'subscribe';
      readonly scheduler: string;
      readonly request: JsonObject;
      readonly response: TraceResponse;
    }
  | { readonly t: number; readonly kind: 'event'; readonly scheduler: string; readonly event: JsonObject }
  | {
      readonly t: number;
      readonly kind: 'call';
      readonly scheduler: string;
      readonly call: JsonObject;
      readonly response: TraceResponse;
    }
  | {
      readonly t: number;
      readonly kind: 'http';
      readonly request: {
        readonly method: 'GET' | 'POST';
        readonly path: string;
        /** Header names keep their original case. `Content-Type` and `Accept` are omitted. */
        readonly headers: Readonly<Record<string, string>>;
        /** The body is a string if it was sent as raw text. */
        readonly body?: Json;
      };
      readonly response: TraceResponse;
    }
  | {
      readonly t: number;
      readonly kind: 'subscribe-refused';
      readonly scheduler: string;
      readonly status: number;
      readonly body: string;
    }
  | {
      readonly t: number;
      readonly kind: 'stream-closed';
      readonly scheduler: string;
      readonly how: 'end' | 'aborted';
    }
  | { readonly t: number; readonly kind: 'disconnect'; readonly scheduler: string }
  | { readonly t: number; readonly kind: 'note'; readonly text: string }
  | { readonly t: number; readonly kind: 'zookeeper' | 'sandbox' | 'processes' };

export type Entry<Kind extends TraceEntry['kind']> = Extract<TraceEntry, { readonly kind: Kind }>;

/** The sorted names of all recordings with this version, such as `06-scheduler-failover`. */
export function traceNames(version: MesosVersion): readonly string[] {
  return readdirSync(FOLDERS[version])
    .filter((file) => file.endsWith('.jsonl'))
    .map((file) => file.slice(0, -'.jsonl'.length))
    .sort();
}

export function readTrace(version: MesosVersion, name: string): readonly TraceEntry[] {
  return readFileSync(new URL(`${name}.jsonl`, FOLDERS[version]), 'utf8')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as TraceEntry);
}
