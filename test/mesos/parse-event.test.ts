import { describe, expect, it } from 'vitest';
import { MesosError } from '../../src/mesos/errors.ts';
import { parseEvent } from '../../src/mesos/parse-event.ts';
import type { SchedulerEvent } from '../../src/mesos/wire.ts';
import { MESOS_VERSIONS, readTrace, traceNames } from '../replay/trace.ts';

const encode = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
const parse = (value: unknown): SchedulerEvent => parseEvent(encode(value));

function problemOf(bytes: Uint8Array): string {
  try {
    parseEvent(bytes);
  } catch (error) {
    if (error instanceof MesosError && error.code === 'malformed-record') return error.message;
    throw error;
  }
  throw new Error('it was accepted');
}

const OFFER = {
  id: { value: 'O1' },
  framework_id: { value: 'F' },
  agent_id: { value: 'S1' },
  hostname: 'agent-1.example',
  resources: [
    { name: 'cpus', type: 'SCALAR', scalar: { value: 4 }, allocation_info: { role: 'etcd' } },
    { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31000, end: 31099 }] } },
  ],
};
const STATUS = { task_id: { value: 'etcd-0__1' }, state: 'TASK_RUNNING', uuid: 'YanOZJ3NSCCWUK94rO5pOg==' };

describe('parseEvent', () => {
  it.each(MESOS_VERSIONS.flatMap((version) => traceNames(version).map((name) => ({ version, name }))))(
    'returns every event of the recording $name of Mesos $version unchanged',
    ({ version, name }) => {
      for (const entry of readTrace(version, name)) {
        if (entry.kind === 'event') expect(parse(entry.event)).toEqual(entry.event);
      }
    },
  );

  it('keeps unknown fields at every depth', () => {
    const event = {
      type: 'UPDATE',
      novelty: 1,
      update: { novelty: [], status: { ...STATUS, novelty: { deep: true } } },
    };
    expect(parse(event)).toEqual(event);
  });

  it.each(['SOMETHING_NEW', 'constructor', '__proto__', ''])(
    'returns an event of type %j as UNKNOWN',
    (type) => {
      expect(parse({ type, body: 1 })).toEqual({ type: 'UNKNOWN', name: type });
    },
  );

  it('adds the empty lists that Mesos omits', () => {
    expect(parse({ type: 'OFFERS', offers: {} })).toEqual({ type: 'OFFERS', offers: { offers: [] } });
    const { resources: _, ...bare } = OFFER;
    const ports = { name: 'ports', type: 'RANGES', ranges: {} };
    const parsed = parse({ type: 'OFFERS', offers: { offers: [bare, { ...bare, resources: [ports] }] } });
    expect(parsed).toEqual({
      type: 'OFFERS',
      offers: {
        offers: [
          { ...bare, resources: [] },
          { ...bare, resources: [{ ...ports, ranges: { range: [] } }] },
        ],
      },
    });
    expect(parse({ type: 'UPDATE', update: { status: { ...STATUS, labels: {} } } })).toEqual({
      type: 'UPDATE',
      update: { status: { ...STATUS, labels: { labels: [] } } },
    });
  });

  it('accepts a message that is not UTF-8, because agents forward the output of tasks', () => {
    const event = { type: 'UPDATE', update: { status: { ...STATUS, message: 'exit: ?' } } };
    const bytes = encode(event);
    bytes[bytes.indexOf(0x3f)] = 0xff;
    expect(parseEvent(bytes)).toMatchObject({ update: { status: { message: 'exit: \ufffd' } } });
  });

  it.each([
    ['nothing', '', 'an event that is not JSON'],
    ['half an object', '{"type":"HEART', 'an event that is not JSON'],
    ['null', 'null', 'an event that is not a JSON object'],
    ['a list', '[]', 'an event that is not a JSON object'],
  ])('rejects %s', (_what, text, message) => {
    expect(problemOf(new TextEncoder().encode(text))).toContain(message);
  });

  it.each([
    [{ type: 'SUBSCRIBED' }, 'SUBSCRIBED event: subscribed is missing'],
    [{ type: 'SUBSCRIBED', subscribed: {} }, 'subscribed.framework_id is missing'],
    [
      { type: 'SUBSCRIBED', subscribed: { framework_id: { value: 7 } } },
      'subscribed.framework_id.value must be a string, but is 7',
    ],
  ])('rejects SUBSCRIBED without the framework’s ID: %j', (event, message) => {
    expect(problemOf(encode(event))).toContain(message);
  });

  it.each([
    [{ type: 'RESCIND', rescind: { offer_id: 'O1' } }, 'rescind.offer_id must be an object, but is "O1"'],
    [{ type: 'UPDATE', update: { status: { state: 'TASK_LOST' } } }, 'update.status.task_id is missing'],
    [{ type: 'ERROR', error: {} }, 'error.message is missing'],
  ])('returns a malformed event as UNKNOWN, with the problem: %j', (event, message) => {
    expect(parse(event)).toEqual({
      type: 'UNKNOWN',
      name: event.type,
      problem: `the master sent a malformed ${event.type} event: ${message}`,
    });
  });
});

describe('an event from a master of another version', () => {
  it.each([
    ['1.9 to 1.11, whose v1 API does not know one of their capabilities', { capabilities: [{}] }, {}],
    ['an address that cannot be read', { address: { ip: '10.0.0.1' } }, { address: undefined }],
  ])('is accepted as SUBSCRIBED: %s', (_what, more, read) => {
    const master = { id: 'M', version: '1.11.0', ...more };
    const event = { type: 'SUBSCRIBED', subscribed: { framework_id: { value: 'F' }, master_info: master } };
    expect(parse(event)).toEqual({
      type: 'SUBSCRIBED',
      subscribed: { framework_id: { value: 'F' }, master_info: { ...master, ...read } },
    });
  });

  it('may have no type, if the master’s v1 API does not know it', () => {
    expect(parse({ novelty: {} })).toEqual({ type: 'UNKNOWN', name: '' });
  });

  it('may be an update without a state, which must be acknowledged nevertheless', () => {
    const { state: _, ...status } = STATUS;
    expect(parse({ type: 'UPDATE', update: { status } })).toEqual({
      type: 'UPDATE',
      update: { status: { ...status, state: 'UNKNOWN' } },
    });
  });

  it.each([
    ['as text', '1797635913331000000'],
    ['as a number', 1797635913331000000],
  ])('may have 64-bit integers %s', (_how, nanoseconds) => {
    const offer = { ...OFFER, unavailability: { start: { nanoseconds } } };
    expect(parse({ type: 'OFFERS', offers: { offers: [offer] } })).toMatchObject({
      offers: { offers: [{ unavailability: { start: { nanoseconds: 1797635913331000000 } } }] },
    });
  });

  it.each(['NaN', 'Infinity', '-Infinity'])('may have %s instead of a number', (word) => {
    const text = JSON.stringify({
      type: 'UPDATE',
      update: { status: { ...STATUS, message: `a "${word}" \\`, timestamp: 0 } },
    });
    const bytes = new TextEncoder().encode(text.replace('"timestamp":0', `"timestamp":${word}`));
    expect(parseEvent(bytes)).toEqual({
      type: 'UPDATE',
      update: { status: { ...STATUS, message: `a "${word}" \\` } },
    });
  });
});

describe('an offer with an unknown part', () => {
  const offered = (offer: object): SchedulerEvent =>
    parse({ type: 'OFFERS', offers: { offers: [OFFER, offer] } });
  const [cpus] = OFFER.resources;
  const reservations = [{ type: 'DYNAMIC', role: 'etcd' }];

  it.each([
    ['a resource of an unknown type', { resources: [{ name: 'dreams' }, cpus] }, { resources: [cpus] }],
    [
      'a resource with an unreadable amount',
      { resources: [{ name: 'gpus', type: 'SCALAR', scalar: { value: 'Infinity' } }, cpus] },
      { resources: [cpus] },
    ],
    [
      'an attribute of an unknown type',
      { attributes: [{ name: 'mood' }, { name: 'rack', type: 'TEXT', text: { value: 'r1' } }] },
      { attributes: [{ name: 'rack', type: 'TEXT', text: { value: 'r1' } }] },
    ],
    ['an unreadable domain', { domain: { fault_domain: { region: {} } } }, { domain: {} }],
  ])('is accepted with that part dropped: %s', (_what, odd, read) => {
    expect(offered({ ...OFFER, ...odd })).toEqual({
      type: 'OFFERS',
      offers: { offers: [OFFER, { ...OFFER, ...read }] },
    });
  });

  it('keeps a disk with an unknown source, so that it is not mistaken for an ordinary one', () => {
    const disk = { name: 'disk', type: 'SCALAR', scalar: { value: 9 }, disk: { source: {} } };
    const offer = { ...OFFER, resources: [disk] };
    expect(offered(offer)).toEqual({ type: 'OFFERS', offers: { offers: [OFFER, offer] } });
  });

  it.each([
    [
      'if a volume is malformed, because dropping it would make the data appear lost',
      {
        resources: [
          { name: 'disk', type: 'SCALAR', scalar: { value: 9 }, reservations, disk: { persistence: {} } },
        ],
      },
      'resources[0].disk.persistence.id is missing',
    ],
    ['if its agent is missing', { agent_id: {} }, 'agent_id.value is missing'],
  ])('is reported as unreadable %s', (_what, odd, problem) => {
    expect(offered({ ...OFFER, ...odd })).toEqual({
      type: 'OFFERS',
      offers: { offers: [OFFER] },
      unreadable: [{ id: { value: 'O1' }, problem }],
    });
  });
});

describe('a large event', () => {
  it('may contain 10,000 offers of 2 to 3 KB', () => {
    const [cpus, ports] = OFFER.resources;
    const resources = Array.from({ length: 12 }, () => [cpus, ports]).flat();
    const offers = Array.from({ length: 10_000 }, (_, index) => ({
      ...OFFER,
      id: { value: `O${index}` },
      resources,
    }));
    const bytes = encode({ type: 'OFFERS', offers: { offers } });
    expect(bytes.length).toBeGreaterThan(20_000_000);
    const event = parseEvent(bytes);
    expect(event.type === 'OFFERS' && event.offers.offers.length).toBe(10_000);
  });
});
