import { describeError } from '../base/errors.ts';
import { MesosError } from './errors.ts';
import {
  anyOf,
  anything,
  isRecord,
  number,
  parseMasterJson,
  record,
  type Shape,
  ShapeMismatch,
  text,
} from './shape.ts';
import type { Offer, SchedulerEvent, UnreadableOffer, Value } from './wire.ts';
import {
  inverseOfferShape,
  masterInfoShape,
  offerShape,
  operationStatusShape,
  taskStatusShape,
  valueShape,
} from './wire-shapes.ts';

/**
 * Parses one RecordIO record from the event stream. Unknown fields are kept. Malformed or unrecognized events become
 * `UNKNOWN`. Events can contain raw task output, so invalid UTF-8 is tolerated and replaced with U+FFFD.
 * @throws MesosError `malformed-record` if the record is not an event, or if SUBSCRIBED lacks the framework ID
 */
export function parseEvent(bytes: Uint8Array): SchedulerEvent {
  const event = parseJson(bytes);
  if (!isRecord(event))
    throw new MesosError(
      'malformed-record',
      `the master sent an event that is not a JSON object: ${excerpt(bytes)}`,
    );
  // The master omits `type` for events that are not part of its v1 API.
  const name = typeof event['type'] === 'string' ? event['type'] : '';
  const shape = EVENT_SHAPES.get(name);
  if (shape === undefined) return { type: 'UNKNOWN', name };
  const read = shape(event);
  if (!(read instanceof ShapeMismatch))
    return name === 'OFFERS' ? withReadOffers(event) : (event as SchedulerEvent);
  const problem = `the master sent a malformed ${name} event: ${read.problem.slice(1)}`;
  if (name === 'SUBSCRIBED') throw new MesosError('malformed-record', problem);
  return { type: 'UNKNOWN', name, problem };
}

type KnownType = Exclude<SchedulerEvent['type'], 'UNKNOWN'>;

/** The expected fields of each event type. Using a `Record` makes the compiler report any missing event type. */
const SHAPES: Readonly<Record<KnownType, Shape>> = {
  SUBSCRIBED: eventWith('subscribed', {
    required: { framework_id: valueShape },
    optional: { heartbeat_interval_seconds: number, master_info: masterInfoShape },
  }),
  OFFERS: eventWith('offers', { lists: { offers: anyOf(anything) } }),
  INVERSE_OFFERS: eventWith('inverse_offers', { lists: { inverse_offers: anyOf(inverseOfferShape) } }),
  RESCIND: eventWith('rescind', { required: { offer_id: valueShape } }),
  RESCIND_INVERSE_OFFER: eventWith('rescind_inverse_offer', { required: { inverse_offer_id: valueShape } }),
  UPDATE: eventWith('update', { required: { status: taskStatusShape } }),
  UPDATE_OPERATION_STATUS: eventWith('update_operation_status', {
    required: { status: operationStatusShape },
  }),
  MESSAGE: anything,
  FAILURE: anything,
  ERROR: eventWith('error', { required: { message: text } }),
  HEARTBEAT: anything,
};
const EVENT_SHAPES: ReadonlyMap<string, Shape> = new Map(Object.entries(SHAPES));

function eventWith(name: string, fields: Parameters<typeof record>[0]): Shape {
  return record({ required: { [name]: record(fields) } });
}

/** Validates an offer. If the offer is malformed, returns an {@link UnreadableOffer} that says why. */
export function readOffer(offer: unknown): Offer | UnreadableOffer {
  const read = offerShape(offer);
  if (!(read instanceof ShapeMismatch)) return read as Offer;
  const id = isRecord(offer) ? valueShape(offer['id']) : null;
  return {
    id: id instanceof ShapeMismatch ? null : (id as Value | null),
    problem: read.problem.replace(/^[. ]/, ''),
  };
}

function withReadOffers(event: Record<string, unknown>): OffersEvent {
  const { offers } = event as { offers: { offers: readonly unknown[] } };
  return withOffers(event as OffersEvent, offers.offers.map(readOffer));
}

export type OffersEvent = SchedulerEvent & { readonly type: 'OFFERS' };

/** Returns a copy of the event, with its offers replaced by `all`. */
export function withOffers(event: OffersEvent, all: readonly (Offer | UnreadableOffer)[]): OffersEvent {
  const offers = all.filter((offer) => 'agent_id' in offer);
  const unreadable = all.filter((offer): offer is UnreadableOffer => !('agent_id' in offer));
  return {
    ...event,
    offers: { ...event.offers, offers },
    ...(unreadable.length === 0 ? {} : { unreadable }),
  };
}

/** Parses JSON from the event stream. @throws MesosError `malformed-record` */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return parseMasterJson(new TextDecoder().decode(bytes));
  } catch (error) {
    const message = `the master sent an event that is not JSON (${describeError(error)}): ${excerpt(bytes)}`;
    throw new MesosError('malformed-record', message, { cause: error });
  }
}

const SHOWN_BYTES_MAX = 80;

function excerpt(bytes: Uint8Array): string {
  const shown = JSON.stringify(new TextDecoder().decode(bytes.subarray(0, SHOWN_BYTES_MAX)));
  return bytes.length > SHOWN_BYTES_MAX ? `${shown}…` : shown;
}
