import { DAY_MS, MINUTE_MS } from '../../base/duration.ts';

/* Reads a time as `date`, Helm, journalctl, psql and git print it. */

export interface WrittenTime {
  /** The date and the time of day in ISO 8601, without a zone. */
  readonly local: string;
  /** Such as `+01:00`. `null` if the text has no zone, or a name that does not tell the offset. */
  readonly offset: string | null;
  /** As it was written. */
  readonly zone: string | undefined;
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];

const WEEKDAY = '(?:(?:mon|tue|wed|thu|fri|sat|sun),? )?';
const MONTH = `(?<month>${MONTHS.join('|')})`;
const DAY = String.raw`(?<day>\d\d?)`;
const YEAR = String.raw`(?<year>\d{4})`;
const CLOCK = String.raw`(?<hour>\d\d)(?<rest>:\d\d(?::\d\d(?:[.,]\d{1,9})?)?)(?: (?<half>[ap]m))?`;
const OFFSET = String.raw`[+-]\d\d(?::?\d\d)?`;
/** Go prints the zone's name after its offset. */
const ZONE = `(?: ?(?<zone>${OFFSET}(?: (?:[a-z]{3,5}|${OFFSET}))?|z|[a-z]{3,5}))?`;

const FORMS = [
  String.raw`${YEAR}-(?<month>\d\d)-(?<day>\d\d)[t ]${CLOCK}${ZONE}`,
  `${MONTH} ${DAY} ${CLOCK}${ZONE} ${YEAR}`,
  `${MONTH} ${DAY} ${CLOCK} ${YEAR}${ZONE}`,
  `${DAY} ${MONTH} ${YEAR} ${CLOCK}${ZONE}`,
  `${DAY} ${MONTH} ${CLOCK}${ZONE} ${YEAR}`,
].map((form) => new RegExp(`^${WEEKDAY}${form}$`, 'i'));

const WITHOUT_YEAR = new RegExp(`^${MONTH} +${DAY} ${CLOCK}$`, 'i');

/** The names in the time zone database. Some stand for several offsets. */
const ZONE_NAMES: Readonly<Record<string, string>> = {
  '-11:00': 'SST',
  '-10:00': 'HST',
  '-09:00': 'AKST HDT',
  '-08:00': 'AKDT PST',
  '-07:00': 'MST PDT',
  '-06:00': 'CST MDT',
  '-05:00': 'CDT CST EST',
  '-04:00': 'AST CDT EDT',
  '-03:30': 'NST',
  '-03:00': 'ADT',
  '-02:30': 'NDT',
  '+00:00': 'GMT UTC WET Z',
  '+01:00': 'BST CET IST WAT WEST',
  '+02:00': 'CAT CEST EET IST SAST',
  '+03:00': 'EAT EEST IDT MSK',
  '+05:00': 'PKT',
  '+05:30': 'IST',
  '+07:00': 'WIB',
  '+08:00': 'AWST CST HKT PST WITA',
  '+09:00': 'JST KST WIT',
  '+09:30': 'ACST',
  '+10:00': 'AEST',
  '+10:30': 'ACDT',
  '+11:00': 'AEDT',
  '+12:00': 'NZST',
  '+13:00': 'NZDT',
};

/** What `Intl` calls each meaning of an ambiguous name. It has no short names for most of them. */
const FULL_NAMES: Readonly<Record<string, RegExp>> = {
  'CDT-05:00': /^Central Daylight/,
  'CDT-04:00': /^Cuba Daylight/,
  'CST-06:00': /^Central Standard/,
  'CST-05:00': /^Cuba Standard/,
  'CST+08:00': /^(China|Taipei|Taiwan) Standard/,
  'IST+01:00': /^Irish Standard/,
  'IST+02:00': /^Israel Standard/,
  'IST+05:30': /^India Standard/,
  'PST-08:00': /^Pacific Standard/,
  'PST+08:00': /^Philippine Standard/,
};

const pad = (value: number): string => String(value).padStart(2, '0');

/** Returns `null` if the text is no time, or names one that does not exist. */
export function readWrittenTime(text: string): WrittenTime | null {
  const spaced = text.trim().replaceAll(/\s+/g, ' ');
  const parts = FORMS.map((form) => form.exec(spaced)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) return null;

  const { year, month = '', day, hour, rest = '', half, zone } = parts;
  const monthNumber = MONTHS.indexOf(month.toLowerCase()) + 1 || Number(month);
  const date = `${year}-${pad(monthNumber)}-${pad(Number(day))}`;
  if (!isDate(date) || (half !== undefined && Number(hour) > 12)) return null;

  const afternoon = half?.toLowerCase() === 'pm' ? 12 : 0;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + afternoon;
  const local = `${date}T${pad(hours)}${rest.replace(',', '.')}`;
  if (Number.isNaN(Date.parse(`${local}Z`))) return null;

  return { local, offset: zone === undefined ? null : findOffset(zone, local), zone };
}

/** The offsets that this machine's time zone has at that local time: two or none in the hour when its clocks change. */
export function listLocalOffsets(local: string): readonly string[] {
  const asUtcMs = Date.parse(`${local}Z`);
  const minutesAt = (atMs: number): number => -new Date(atMs).getTimezoneOffset();
  const nearby = new Set([minutesAt(asUtcMs - DAY_MS), minutesAt(asUtcMs + DAY_MS)]);

  return [...nearby]
    .filter((minutes) => minutesAt(asUtcMs - minutes * MINUTE_MS) === minutes)
    .map(formatOffset);
}

function formatOffset(minutes: number): string {
  const size = Math.abs(minutes);
  return `${minutes < 0 ? '-' : '+'}${pad(Math.floor(size / 60))}:${pad(size % 60)}`;
}

/** journalctl leaves the year out by default. Returns any other text unchanged. */
export function withYear(text: string, nowMs: number): string {
  if (!WITHOUT_YEAR.test(text.trim())) return text;

  const year = new Date(nowMs + DAY_MS).getUTCFullYear();
  const local = readWrittenTime(`${text} ${year}`)?.local;
  const isAhead = Date.parse(`${local}Z`) > nowMs + DAY_MS;
  return `${text.trim()} ${isAhead ? year - 1 : year}`;
}

export function listOffsets(zoneName: string): readonly string[] {
  return Object.entries(ZONE_NAMES)
    .filter(([, names]) => names.split(' ').includes(zoneName.toUpperCase()))
    .map(([offset]) => offset);
}

/** A name with several meanings counts only if it is the name of this machine's own zone. */
function findOffset(zone: string, local: string): string | null {
  const [, hours, minutes = '00'] = /^([+-]\d\d):?(\d\d)?/.exec(zone) ?? [];
  if (hours !== undefined) return `${hours}:${minutes}`;

  const offsets = listOffsets(zone);
  const possible = offsets.length > 1 ? offsets.filter((offset) => isOwnZone(zone, offset, local)) : offsets;
  return possible[0] ?? null;
}

/** An equal offset proves nothing: New York has that of Cuba's CST, and its people mean Chicago's. */
function isOwnZone(zone: string, offset: string, local: string): boolean {
  const format = new Intl.DateTimeFormat('en-US', { timeZoneName: 'long' });
  const parts = format.formatToParts(new Date(`${local}${offset}`));
  const ownName = parts.find(({ type }) => type === 'timeZoneName')?.value ?? '';
  return FULL_NAMES[`${zone.toUpperCase()}${offset}`]?.test(ownName) === true;
}

/** `Date.parse` turns 30 February into a day in March. */
function isDate(date: string): boolean {
  const atMs = Date.parse(`${date}T00:00:00Z`);
  return Number.isFinite(atMs) && new Date(atMs).toISOString().startsWith(date);
}
