import { TLS_KEY } from '../../backup/format/object-keys.ts';
import { answerFromStore, jsonBytes } from '../../backup/store/gateway-answer.ts';
import {
  callInQuery,
  FRAMES_HEADERS,
  framed,
  type GatewayCall,
  type GatewayFile,
  gatewayFileSchema,
} from '../../backup/store/gateway-wire.ts';
import { partsOf } from '../../backup/store/store-port.ts';
import { describeError } from '../../base/errors.ts';
import type { HttpRequest, HttpResponse } from '../../base/ports.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import { isMove } from '../../protocol/record/recovery.ts';
import { TICKET_HEADER, TicketError } from '../../protocol/recovery/ticket.ts';
import { servesPlain } from '../../protocol/tls/member-tls.ts';
import type { Archiving } from '../archiving/archiving.ts';
import { oldSnapshot } from './old-etcd.ts';
import type { OldEtcdPorts } from './old-members.ts';
import type { RecoveryPorts, RecoverySource } from './recovery-ports.ts';
import type { Tickets } from './tickets.ts';

/**
 * Lets a member read the archive, the initial snapshot or that of a move during a recovery. Only a ticket grants access: the API token
 * is neither needed nor accepted. Never rejects. See `gateway-wire.ts` for the format.
 */
export type Gateway = (
  request: Pick<HttpRequest, 'url' | 'headers' | 'signal'> & { readonly isPlain?: boolean },
) => Promise<HttpResponse>;

export interface GatewayParts extends OldEtcdPorts {
  /** Returns `null` while the scheduler is starting. */
  readonly record: () => ClusterRecord | null;
  readonly tickets: Pick<Tickets, 'open'>;
  readonly archiving: Pick<Archiving, 'openSource'>;
  readonly recovery: Pick<RecoveryPorts, 'initialSnapshot' | 'oldMember'>;
}

export function createGateway(parts: GatewayParts): Gateway {
  /** The source opened for the latest ticket. It is cached because a `build` job sends thousands of requests. */
  let opened: { readonly ticket: string; readonly source: RecoverySource } | null = null;

  return async ({ url, headers, isPlain, signal }) => {
    const query = new URL(url).searchParams;
    const file = gatewayFileSchema.safeParse(query.get('file')).data;
    const call = callInQuery(query);
    if (file === undefined || call === undefined)
      return refusal(400, 'the query parameter file or call is invalid');
    if ('key' in call && call.key.startsWith(TLS_KEY))
      return refusal(403, 'members do not get the keys of the CAs');
    const record = parts.record();
    if (record === null) return refusal(503, 'the scheduler is starting');
    const ticket = headers[TICKET_HEADER] ?? '';
    try {
      const { recipient } = parts.tickets.open(ticket, { cluster: record.cluster, file });
      const seat = seatsOf(record).find(({ task }) => task === recipient);
      if (record.recovery === null || seat === undefined)
        return refusal(403, `${recipient} is not taking part in a recovery`);
      if (isPlain === true && !servesPlain(seat)) return refusal(403, 'this request needs HTTPS');
      if (opened?.ticket !== ticket)
        opened = { ticket, source: await openSource(parts, record, file, signal) };
      return { status: 200, headers: FRAMES_HEADERS, body: framed(answer(opened.source, call, signal)) };
    } catch (error) {
      return refusal(error instanceof TicketError ? 403 : 503, describeError(error));
    }
  };
}

async function openSource(
  parts: GatewayParts,
  record: ClusterRecord,
  file: GatewayFile,
  signal: AbortSignal,
): Promise<RecoverySource> {
  const [{ archiving, recovery }, { move }] = [parts, record];
  if (move !== undefined && isMove(record.recovery))
    return { kind: 'file', sizeBytes: null, read: (reading) => oldSnapshot(parts, move, reading) };
  if (file === 'archive')
    return { kind: 'archive', store: (await archiving.openSource(record, signal)).store };
  if (recovery.initialSnapshot === null) throw new Error('--initial-snapshot is not set');
  return await recovery.initialSnapshot.open(signal);
}

async function* answer(
  source: RecoverySource,
  call: GatewayCall,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (call.kind === 'describe') {
    yield jsonBytes({ kind: source.kind, sizeBytes: source.kind === 'file' ? source.sizeBytes : null });
  } else if (source.kind === 'file' && call.kind === 'download') {
    yield* source.read(signal);
  } else if (source.kind === 'file' || call.kind === 'download') {
    throw new Error(`the ${source.kind} does not support the call ${call.kind}`);
  } else {
    yield* answerFromStore(source.store, call, signal);
  }
}

function refusal(status: number, error: string): HttpResponse {
  return { status, headers: { 'content-type': 'application/json' }, body: partsOf(jsonBytes({ error })) };
}
