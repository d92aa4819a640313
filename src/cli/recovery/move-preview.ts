import { type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { SECOND_MS } from '../../base/duration.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import type { PublishedMove } from '../../protocol/api/move.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { Rehearsal } from '../../protocol/record/move.ts';

/* Describes what a rehearsal has found. */

/** Kubernetes renews an election every 2 s, and gives up after 10 s without a renewal. */
const ELECTION_MS = 8_000;
/** etcd's clients renew a lease after a third of its time. */
const LEASE_SHARE = 2 / 3;

export function previewLines(
  { move, tls }: PublishedView,
  largestKey: string | null,
  accepted: readonly string[] = [],
): readonly StatusLine[] {
  if (move?.rehearsal == null) return [];
  const { old, from, rehearsal, proxies } = move;
  const { hazards = [], warnings = [], untested = [] } = rehearsal.found ?? {};
  const size = formatBytes(rehearsal.sizeBytes);
  const opens = from.some((url) => url.startsWith('https:')) && tls?.wanted !== 'required';
  const labelled = (label: string, texts: readonly string[]): readonly StatusLine[] =>
    texts.map((text, at) => statusLine(at === 0 ? label : null, text));
  return [
    statusLine(
      'old cluster',
      old ? `${old.clusterId}, etcd ${old.version}, revision ${old.revision}, ${size}` : size,
    ),
    ...labelled('limits', limitsOf(rehearsal)),
    ...labelled('proxies', proxyTexts(move)),
    statusLine('pause', `about ${(rehearsal.pauseMs / SECOND_MS).toFixed(1)}s`),
    ...labelled('suffers', sufferersOf(rehearsal, proxies)),
    ...labelled('untested', untested),
    ...labelled('warning', [
      ...warnings,
      ...(opens ? ['the old cluster has TLS, but the new one is open to everyone'] : []),
    ]),
    ...hazards.flatMap(({ name, message }) =>
      labelled(accepted.includes(name) ? 'accepted' : 'hazard', [
        `${name}: ${message}`,
        ...keyTexts(name, largestKey),
      ]),
    ),
  ];
}

function keyTexts(hazard: string, largestKey: string | null): readonly string[] {
  return hazard === 'large-values' && largestKey !== null ? [`key: ${largestKey}`] : [];
}

function limitsOf({ found, sizeBytes }: Rehearsal): readonly string[] {
  if (found === undefined) return [];
  const { quotaBytes, largestBytes, requestBytesMax } = found;
  const room = `${formatBytes(Math.max(0, quotaBytes - sizeBytes))} are left below the quota of ${formatBytes(quotaBytes)}`;
  if (largestBytes === undefined) return [room];
  return [
    room,
    `the largest value has ${formatBytes(largestBytes)}, and a request may have ${formatBytes(requestBytesMax)}`,
  ];
}

function proxyTexts({ proxies }: PublishedMove): readonly string[] {
  if (proxies.length === 0) return ['none, so every client that runs is cut off'];
  return proxies.map(
    ({ address, connections, obstacle }) =>
      obstacle ?? `${address}, with ${countOf(connections, 'connection')}`,
  );
}

function sufferersOf(
  { pauseMs, leases, hasElections, found }: Rehearsal,
  proxies: PublishedMove['proxies'],
): readonly string[] {
  const sufferers = ['requests whose timeout is shorter than the pause'];
  for (const { ttlSeconds, count } of leases) {
    if (ttlSeconds * SECOND_MS * LEASE_SHARE < pauseMs)
      sufferers.push(`${countOf(count, 'lease')} of ${ttlSeconds}s, whose owners may give up`);
  }
  for (const { address, waitingCalls = 0 } of proxies) {
    if (waitingCalls > 0)
      sufferers.push(
        `${countOf(waitingCalls, 'waiting call')} on ${address}, as for a lock. Such a call lengthens the pause, and then fails`,
      );
  }
  if (found?.isCompacted === true) {
    const places = proxies.flatMap(({ address, streams = 0 }) =>
      streams > 0 ? `${countOf(streams, 'stream')} on ${address}` : [],
    );
    const among = places.length > 0 ? ` (among ${places.join(', ')})` : '';
    sufferers.push(
      `quiet watches${among}: a watch, or a wait for a lock or an election, fails as compacted if it has had no event since the last compaction`,
    );
  }
  if (hasElections && pauseMs > ELECTION_MS)
    sufferers.push(
      'Kubernetes’ controller manager and scheduler, which restart after 10s without renewing their leadership',
    );
  return sufferers;
}
