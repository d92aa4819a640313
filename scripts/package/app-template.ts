import { SHARED_USER } from '../../src/protocol/member-user.ts';
import {
  environmentLines,
  SCHEDULER_IMAGE,
  SECRETS_DIRECTORY,
  secretName,
  setting,
} from './app-environment.ts';
import { type OptionalItem, optionalItems, unless, value, valueOr, when } from './mustache-tags.ts';
import { CURRENT_PROPERTIES } from './properties.ts';

const SECRET_KEYS = Object.keys(CURRENT_PROPERTIES).filter((key) => key.endsWith('_secret'));

const SECRETS: readonly OptionalItem[] = SECRET_KEYS.map((key) => ({
  key,
  json: `"${secretName(key)}": { "source": "${value(key)}" }`,
}));
const SECRET_VOLUMES: readonly OptionalItem[] = SECRET_KEYS.map((key) => ({
  key,
  json: `{ "containerPath": "secrets/${secretName(key)}", "secret": "${secretName(key)}" }`,
}));
const SECRETS_DIRECTORY_VOLUME = hostVolume(SECRETS_DIRECTORY, 'secrets', 'RO');
/** The archive keeps its path inside the container, so that paths in messages are also valid on the agent. */
const ARCHIVE_VOLUMES = ['archive.directory', 'archive.copy_directory'].map((key) =>
  hostVolume(key, value(key), 'RW'),
);

const CONSTRAINTS: readonly OptionalItem[] = [
  { key: 'scheduler.standby', json: '["hostname", "UNIQUE"]' },
  {
    key: 'scheduler.hostname_pattern',
    json: `["hostname", "LIKE", "${value('scheduler.hostname_pattern')}"]`,
  },
];

/**
 * Returns the content of marathon.json.mustache.
 *
 * Mesos appends `args` to the image's entrypoint. Neither check depends on the health of etcd: Cosmos waits for
 * Marathon's deployment during an uninstall, and an unfinished deployment also blocks the next update.
 */
export function appTemplate(): string {
  const name = setting('service.name');
  return `{
  "id": "${name}",
  "args": ["scheduler"],
  "user": "${valueOr('scheduler.user', valueOr('service.user', SHARED_USER))}",
  "cpus": ${setting('scheduler.cpus')},
  "mem": ${setting('scheduler.mem')},
  "instances": ${when('scheduler.standby', '2')}${unless('scheduler.standby', '1')},
  "constraints": [
${indent(4, optionalItems(CONSTRAINTS))}
  ],
  "upgradeStrategy": { "minimumHealthCapacity": 0, "maximumOverCapacity": 0 },
  "taskKillGracePeriodSeconds": 30,
  "networks": [{ "mode": "host" }],
  "portDefinitions": [
    { "name": "api", "port": 0, "protocol": "tcp", "labels": { "VIP_0": "/api.${name}:80" } }
  ],
  "labels": {
    ${unless('scheduler.standby', '"MARATHON_SINGLE_INSTANCE_APP": "true",')}
    ${when('scheduler.order_key_fingerprint', `"ETCD_MESOS_ORDER_KEY": "${value('scheduler.order_key_fingerprint')}",`)}
    "DCOS_COMMONS_API_VERSION": "v1",
    "DCOS_COMMONS_UNINSTALL": "true",
    "DCOS_PACKAGE_FRAMEWORK_NAME": "${name}",
    "DCOS_SERVICE_NAME": "${name}",
    "DCOS_SERVICE_PORT_INDEX": "0",
    "DCOS_SERVICE_SCHEME": "http${when('service.tls', 's')}",
    "DCOS_SERVICE_WEB_PATH": "/"
  },
  "healthChecks": [
    {
      "protocol": "MESOS_HTTP",
      "path": "/v1/liveness",
      "portIndex": 0,
      "gracePeriodSeconds": 900,
      "intervalSeconds": 30,
      "timeoutSeconds": 20,
      "maxConsecutiveFailures": 10
    }
  ],
  "readinessChecks": [
    {
      "name": "api",
      "protocol": "HTTP",
      "path": "/v1/liveness",
      "portName": "api",
      "intervalSeconds": 10,
      "timeoutSeconds": 5,
      "httpStatusCodesForReady": [200]
    }
  ],
  "env": {
${indent(4, environmentLines())}
  },
  "secrets": {
    {{^${SECRETS_DIRECTORY}}}
${indent(6, optionalItems(SECRETS))}
    {{/${SECRETS_DIRECTORY}}}
  },
  "container": {
    "type": "MESOS",
    "docker": { "image": "${SCHEDULER_IMAGE}" },
    "volumes": [
      {{#${SECRETS_DIRECTORY}}}
${indent(8, optionalItems([...ARCHIVE_VOLUMES, SECRETS_DIRECTORY_VOLUME]))}
      {{/${SECRETS_DIRECTORY}}}
      {{^${SECRETS_DIRECTORY}}}
${indent(8, optionalItems([...ARCHIVE_VOLUMES, ...SECRET_VOLUMES]))}
      {{/${SECRETS_DIRECTORY}}}
    ]
  }
}
`;
}

function hostVolume(key: string, containerPath: string, mode: 'RO' | 'RW'): OptionalItem {
  return {
    key,
    json: `{ "containerPath": "${containerPath}", "hostPath": "${value(key)}", "mode": "${mode}" }`,
  };
}

function indent(columns: number, lines: readonly string[]): string {
  return lines.map((line) => ' '.repeat(columns) + line).join('\n');
}
