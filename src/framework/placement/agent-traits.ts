import type { Attribute } from '../../mesos/wire.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';

/** The agent properties that placement constraints can refer to. Each seat stores a copy of these properties. */
export interface AgentTraits {
  readonly hostname: string;
  readonly zone: string | null;
  readonly region: string | null;
  /** Attribute values, keyed by name and formatted by {@link attributeText}. */
  readonly attributes: Readonly<Record<string, string>>;
}

/** Returns the agent's value for a constraint field, or `null` if the agent lacks the field. */
export function fieldValue(traits: AgentTraits, field: string): string | null {
  switch (field) {
    case 'hostname':
      return traits.hostname;
    case '@zone':
      return traits.zone;
    case '@region':
      return traits.region;
    default:
      return Object.hasOwn(traits.attributes, field) ? (traits.attributes[field] ?? null) : null;
  }
}

/** The length at which attribute values are truncated, because the cluster record stores them with every seat. */
const VALUE_CHARS_MAX = 256;

/** Returns the attributes listed in `names`. As in Marathon, only the first attribute with a given name is used. */
export function attributesOf(
  attributes: readonly Attribute[],
  names: readonly string[],
): Readonly<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const name of names) {
    const attribute = attributes.find((candidate) => candidate.name === name);
    if (attribute !== undefined) found[name] = attributeText(attribute).slice(0, VALUE_CHARS_MAX);
  }
  return found;
}

/** Formats a value as `text`, `1.5`, `[1-2,5-7]` or `{a,b}`. Rounds to three decimals and sorts ranges and sets. */
export function attributeText(attribute: Attribute): string {
  switch (attribute.type) {
    case 'TEXT':
      return attribute.text?.value ?? '';
    case 'SCALAR':
      return String(Math.round((attribute.scalar?.value ?? 0) * 1000) / 1000);
    case 'RANGES': {
      const ranges = [...(attribute.ranges?.range ?? [])].sort((a, b) => a.begin - b.begin);
      return `[${ranges.map(({ begin, end }) => `${begin}-${end}`).join(',')}]`;
    }
    case 'SET':
      return `{${[...(attribute.set?.item ?? [])].sort().join(',')}}`;
  }
}

export interface OfferedTraits {
  readonly agentId: string;
  readonly traits: AgentTraits;
}

/**
 * Refreshes each seat's zone, region and attributes from its agent's offers. This is needed because constraints and
 * agent attributes can change after a seat is created.
 */
export function withTraits(record: ClusterRecord, offered: readonly OfferedTraits[]): ClusterRecord {
  const byAgent = new Map(offered.map(({ agentId, traits }) => [agentId, traits]));
  const seats = record.seats.map((seat) => {
    const traits = byAgent.get(seat.agentId);
    if (traits === undefined || hasTraits(seat, traits)) return seat;
    const { zone, region, attributes } = traits;
    return { ...seat, zone, region, attributes: { ...seat.attributes, ...attributes } };
  });
  return seats.every((seat, at) => seat === record.seats[at]) ? record : { ...record, seats };
}

function hasTraits(seat: Seat, { zone, region, attributes }: AgentTraits): boolean {
  return (
    seat.zone === zone &&
    seat.region === region &&
    Object.entries(attributes).every(([name, value]) => seat.attributes[name] === value)
  );
}
