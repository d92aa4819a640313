import type { WatchResponse } from '../../src/etcd/port.ts';

/** Builds a watch response with the given events. @param more the fields to override */
export function watchAnswer(
  member: Pick<WatchResponse, 'clusterId' | 'memberId' | 'revision'>,
  events: readonly Uint8Array[],
  more: Partial<WatchResponse> = {},
): WatchResponse {
  return {
    created: false,
    cancelled: false,
    cancelReason: '',
    compactRevision: 0n,
    isFragment: false,
    ...member,
    events,
    ...more,
  };
}
