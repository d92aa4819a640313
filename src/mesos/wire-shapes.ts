import { anyOf, flag, isRecord, listOf, number, oneOf, record, text } from './shape.ts';

/**
 * Validators for the `wire.ts` types that masters send. Even a required enum field can be missing, because a master
 * omits values that its v1 API does not define. For example, Mesos 1.9 to 1.11 omit the value `QUOTA_V2`.
 */

export const valueShape = record({ required: { value: text } });

export const labelsShape = record({
  lists: { labels: anyOf(record({ required: { key: text }, optional: { value: text } })) },
});

const scalar = record({ required: { value: number } });
const ranges = record({ lists: { range: listOf(record({ required: { begin: number, end: number } })) } });
const set = record({ lists: { item: listOf(text) } });

const allocationInfo = record({ optional: { role: text } });

const resource = record({
  required: { name: text, type: oneOf(['SCALAR', 'RANGES', 'SET']) },
  decisive: {
    scalar,
    ranges,
    set,
    reservations: listOf(record({ required: { type: text, role: text }, decisive: { labels: labelsShape } })),
    disk: record({
      decisive: {
        persistence: record({ required: { id: text } }),
        source: record({ optional: { type: text } }),
      },
    }),
  },
  optional: { allocation_info: allocationInfo },
});

/**
 * Validates a list of resources. A malformed resource is dropped, but if it might belong to a member, the entire list
 * is rejected. Dropping a member's volume would make the scheduler conclude that the data was lost.
 */
export const resourcesShape = listOf(resource, (value) => !mayBeOurs(value));

/** A resource may belong to a member if it is dynamically reserved or has a volume. */
function mayBeOurs(value: unknown): boolean {
  if (!isRecord(value) || typeof value['type'] !== 'string') return false;
  const { disk, reservations } = value;
  const isDynamic = (one: unknown): boolean => isRecord(one) && one['type'] === 'DYNAMIC';
  return isRecord(disk) || (Array.isArray(reservations) && reservations.some(isDynamic));
}

/** Maps each attribute type to the field that holds its value. */
const VALUE_FIELDS = new Map([
  ['SCALAR', 'scalar'],
  ['RANGES', 'ranges'],
  ['SET', 'set'],
  ['TEXT', 'text'],
]);

const attribute = record({
  required: { name: text, type: oneOf([...VALUE_FIELDS.keys()]) },
  decisive: { scalar, ranges, set, text: valueShape },
});

export const attributesShape = anyOf(attribute);

const named = record({ required: { name: text } });
export const domainShape = record({
  optional: { fault_domain: record({ required: { region: named, zone: named } }) },
});
const nanoseconds = record({ required: { nanoseconds: number } });
const unavailability = record({ required: { start: nanoseconds }, optional: { duration: nanoseconds } });
const address = record({ required: { port: number }, optional: { hostname: text, ip: text } });

export const offerShape = record({
  required: { id: valueShape, agent_id: valueShape, hostname: text },
  // The address must be valid because it is used to identify the agent.
  decisive: { url: record({ required: { address } }) },
  lists: { resources: resourcesShape },
  optional: { attributes: attributesShape, domain: domainShape, unavailability },
});

export const inverseOfferShape = record({
  required: { id: valueShape },
  optional: { agent_id: valueShape, unavailability },
});

export const taskStatusShape = record({
  required: { task_id: valueShape },
  enums: ['state'],
  optional: {
    source: text,
    reason: text,
    message: text,
    agent_id: valueShape,
    timestamp: number,
    uuid: text,
    healthy: flag,
    labels: labelsShape,
  },
});

export const operationStatusShape = record({
  enums: ['state'],
  optional: { operation_id: valueShape, message: text, uuid: valueShape, agent_id: valueShape },
});

export const masterInfoShape = record({
  optional: { id: text, hostname: text, version: text, port: number, address, domain: domainShape },
});

export const frameworkInfoShape = record({
  required: { name: text },
  decisive: { id: valueShape },
  optional: { labels: labelsShape },
});
