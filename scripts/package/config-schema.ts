import { OWN_USER } from '../../src/protocol/member-user.ts';
import { DEFAULT_KEEP } from '../../src/protocol/options/archive-options.ts';
import { neededDiskMb } from '../../src/protocol/options/disk-and-memory.ts';
import { SCHEMES } from '../../src/protocol/stores/store-kinds.ts';
import { SCHEDULER_MEM_MB } from './app-properties.ts';
import { type JsonSchema, splitKey } from './json-schema.ts';
import { RENAMED_KEYS } from './old-keys.ts';
import { DCOS_ZOOKEEPER, FORMER_ZK_PATH } from './package-keys.ts';
import { locationKeys, urlKey } from './place-keys.ts';
import { CURRENT_PROPERTIES, OLD_PROPERTIES } from './properties.ts';

export const SECTIONS: Readonly<Record<string, string>> = {
  service: 'Name, identity and access control of the service.',
  node: 'Number, resources and placement of the etcd members.',
  etcd: 'Settings of etcd itself.',
  archive: 'Continuous backups.',
  recovery: 'When lost members are replaced.',
  artifact: 'The software that the members run.',
  mesos: 'The connection to the Mesos masters.',
  scheduler: "The scheduler's Marathon app and its state.",
};

/** Returns the content of config.json. */
export function configSchema(): JsonSchema {
  const all = Object.entries({ ...CURRENT_PROPERTIES, ...OLD_PROPERTIES });
  const sections = Object.entries(SECTIONS).map(([section, description]): [string, JsonSchema] => {
    const properties = Object.fromEntries(
      all
        .filter(([key]) => splitKey(key)[0] === section)
        .map(([key, property]) => [splitKey(key)[1], property]),
    );
    const required = section === 'service' ? { required: ['name'] } : {};
    return [section, { description, type: 'object', additionalProperties: false, properties, ...required }];
  });
  return {
    type: 'object',
    additionalProperties: false,
    properties: Object.fromEntries(sections),
    allOf: rules(),
  };
}

/** The combinations of options that Cosmos rejects. JSON Schema cannot compare two values, so the scheduler does. */
function rules(): readonly JsonSchema[] {
  const [ofArchive, ofCopy] = [locationKeys('archive'), locationKeys('archiveCopy')];
  return [
    ...RENAMED_KEYS.map(({ old, current }) => exclusive(current, old)),
    exclusive('service.api_token_secret', 'service.api_token'),
    exclusive('service.service_account_secret', 'mesos.password_secret'),
    ...atMostOne(ofArchive),
    ...atMostOne(ofCopy),
    exclusive('archive.s3_credentials_secret', 'archive.s3_access_key_id'),
    together('archive.s3_access_key_id', 'archive.s3_secret_access_key'),
    together('artifact.uri', 'artifact.sha256'),
    forbid('Remove artifact.image and artifact.containerizer, or set artifact.use_image to true.', {
      allOf: [isAnyChanged(/^artifact\.(image|containerizer)$/), isChanged('artifact.use_image')],
    }),
    ...SCHEMES.flatMap((scheme) => [
      storeRule(urlKey('archive', scheme), `${scheme.toUpperCase()} options`),
      storeRule(urlKey('archiveCopy', scheme), `${scheme.toUpperCase()} options of the copy`),
    ]),
    placeRule(ofCopy, /^archive\.copy_k/, 'options of the copy'),
    placeRule(ofArchive, new RegExp(`^archive\\.(?!(${SCHEMES.join('|')})_)`), 'archive options'),
    forbid(
      `Use scheduler.mem instead of etcd.mem to give the scheduler more than ${SCHEDULER_MEM_MB} MiB.`,
      has('etcd.mem', { not: { maximum: SCHEDULER_MEM_MB } }),
    ),
    forbid(`Set scheduler.user too, because ${OWN_USER} is no user that a scheduler can run as.`, {
      allOf: [has('service.user', { enum: [OWN_USER] }), { not: isChanged('scheduler.user') }],
    }),
    diskRule('node.disk'),
    diskRule('etcd.disk-limit'),
  ];
}

function storeRule(url: string, what: string): JsonSchema {
  return forbid(`Set ${url}, or remove the other ${what}.`, {
    allOf: [isAnyChanged(new RegExp(`^${url.replace(/url$/, '')}`)), { not: isChanged(url) }],
  });
}

function placeRule(locations: readonly string[], others: RegExp, what: string): JsonSchema {
  return forbid(`Set ${locations.join(' or ')}, or remove the other ${what}.`, {
    allOf: [isAnyChanged(others), { not: { anyOf: locations.map(isChanged) } }],
  });
}

function atMostOne(keys: readonly string[]): readonly JsonSchema[] {
  return keys.flatMap((first, at) => keys.slice(at + 1).map((second) => exclusive(first, second)));
}

function diskRule(key: string): JsonSchema {
  const minMb = neededDiskMb(null);
  return forbid(`Raise ${key} to at least ${minMb} MiB to make room for the write-ahead log.`, {
    allOf: [has(key, { maximum: minMb - 1 }), { not: isChanged('node.wal_disk') }],
  });
}

function exclusive(first: string, second: string): JsonSchema {
  return forbid(`Set either ${first} or ${second}, not both.`, { allOf: [first, second].map(isChanged) });
}

function together(first: string, second: string): JsonSchema {
  return forbid(`Set both ${first} and ${second}, or neither.`, { oneOf: [first, second].map(isChanged) });
}

/** JSON Schema has no custom messages. Cosmos quotes the names of missing properties, so the reason poses as one. */
export function forbid(reason: string, condition: JsonSchema): JsonSchema {
  return { anyOf: [{ required: [reason] }, { not: condition }] };
}

const FORMER_DEFAULTS: Readonly<Record<string, readonly (string | number)[]>> = {
  'scheduler.zk': [DCOS_ZOOKEEPER + FORMER_ZK_PATH],
  'archive.keep_fulls': [DEFAULT_KEEP.fulls],
  'archive.keep_seconds': [DEFAULT_KEEP.ms / 1000],
};

/** Cosmos fills in the defaults before it validates, so only a different value shows that the user has set a key. */
function isChanged(key: string): JsonSchema {
  // The web interface stores defaults as if the user had set them, so a former default is no change either.
  const former = FORMER_DEFAULTS[key] ?? [];
  return has(key, { not: { enum: [CURRENT_PROPERTIES[key]?.default ?? '', ...former] } });
}

function isAnyChanged(keys: RegExp): JsonSchema {
  return {
    anyOf: Object.keys(CURRENT_PROPERTIES)
      .filter((key) => keys.test(key))
      .map(isChanged),
  };
}

export function has(key: string, value: JsonSchema): JsonSchema {
  const [section, name] = splitKey(key);
  return { properties: { [section]: { required: [name], properties: { [name]: value } } } };
}
