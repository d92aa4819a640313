import { readFileSync } from 'node:fs';
import path from 'node:path';
import { VERSION } from '../../src/base/build.ts';
import { removalAdvice } from '../../src/protocol/delivered-keys.ts';
import type { JsonObject } from '../../src/runtime/dcos/package-template.ts';
import { appTemplate } from './app-template.ts';
import { configSchema } from './config-schema.ts';
import {
  cliResource,
  costOfOnePlane,
  KUBERNETES_REVISION,
  type KubernetesDownloads,
  kubernetesFiles,
  kubernetesNodeFiles,
  TUNNEL_PROGRAMS,
} from './kubernetes-files.ts';
import { type SiteOptions, withOwnName, withSiteDefaults } from './site-defaults.ts';

/** The public Universe has revisions 0 to 2 of the package. */
export const REVISION = 3;
/**
 * The package's versions in the last releases, through which older ones upgrade. Revisions 0 to 2 are different
 * frameworks, whose clusters cannot be updated in place.
 */
const RELEASED_VERSIONS = ['0.9.0-3.6.18', '0.10.0-3.6.18'];
export const REPOSITORY = 'repo.json';
export const ICONS = ['icon-small', 'icon-medium', 'icon-large'] as const;
export const CLI_ZIP = `dcos-etcd-${VERSION}-linux-x86-64.zip`;
const INLINE_LENGTH_MAX = 170;

/** Where DC/OS finds the downloads of the package. */
export interface Downloads {
  /** The URL of the output directory, without a trailing slash. */
  readonly url: string;
  readonly image: string;
  readonly cliSha256: string;
  readonly kubernetes?: KubernetesDownloads | undefined;
}

/** The placeholders in package/resource.json. */
export const EXAMPLE_DOWNLOADS: Downloads = {
  url: 'https://downloads.example/etcd',
  image: `downloads.example/etcd/etcd-mesos:${VERSION}`,
  cliSha256: '0'.repeat(64),
  kubernetes: { extras: TUNNEL_PROGRAMS, cliSha256: '0'.repeat(64) },
};

/** Returns the files of the package's folder in a Universe, by name. */
export function universeFiles(downloads: Downloads): Readonly<Record<string, string>> {
  return {
    'package.json': formatJson(metadata()),
    'config.json': formatJson(configSchema()),
    'resource.json': formatJson(resources(downloads)),
    'marathon.json.mustache': appTemplate(),
  };
}

export interface UniversePackage {
  readonly name: string;
  readonly revision: number;
  readonly files: Readonly<Record<string, string>>;
}

/** Nodes are offered only if their programs are published. */
export function universePackages(downloads: Downloads, site: SiteOptions = {}): readonly UniversePackage[] {
  const nodes = {
    name: 'kubernetes-node',
    revision: KUBERNETES_REVISION,
    files: kubernetesNodeFiles(downloads),
  };
  const packages = [
    { name: 'etcd', revision: REVISION, files: universeFiles(downloads) },
    { name: 'kubernetes', revision: KUBERNETES_REVISION, files: kubernetesFiles(downloads) },
    ...(downloads.kubernetes === undefined ? [] : [nodes]),
  ];
  return packages.map((one) => forSite(one, site[one.name]));
}

function forSite(plain: UniversePackage, options: JsonObject | undefined): UniversePackage {
  if (options === undefined) return plain;

  const schema = withSiteDefaults(JSON.parse(plain.files['config.json'] ?? ''), options);
  const config = formatJson(plain.name === 'etcd' ? withOwnName(schema, options) : schema);
  const files = { ...plain.files, 'config.json': config };

  const cost = plain.name === 'kubernetes' ? costOfOnePlane(options) : null;
  return { ...plain, files: cost === null ? files : withNote(files, `With this site’s defaults, ${cost}`) };
}

function withNote(files: UniversePackage['files'], note: string): UniversePackage['files'] {
  const described = JSON.parse(files['package.json'] ?? '') as { readonly postInstallNotes: string };
  const postInstallNotes = `${described.postInstallNotes}\n${note}`;

  return { ...files, 'package.json': formatJson({ ...described, postInstallNotes }) };
}

/** Returns the document that `dcos package repo add` expects at the repository's URL. */
export function repositoryFile(downloads: Downloads, site: SiteOptions = {}): string {
  return formatJson({ packages: universePackages(downloads, site).map(definitionOf) });
}

function definitionOf({ files, revision }: UniversePackage): object {
  const json = (name: string): object => JSON.parse(files[name] ?? '') as object;
  return {
    ...json('package.json'),
    releaseVersion: revision,
    resource: json('resource.json'),
    config: json('config.json'),
    marathon: {
      v2AppMustacheTemplate: Buffer.from(files['marathon.json.mustache'] ?? '').toString('base64'),
    },
  };
}

export function resources({ url, image, cliSha256 }: Downloads): object {
  return {
    assets: { container: { docker: { 'etcd-mesos': image } } },
    images: Object.fromEntries(ICONS.map((icon) => [icon, `${url}/${icon}.png`])),
    cli: cliResource(`${url}/${CLI_ZIP}`, cliSha256),
  };
}

function metadata(): object {
  return {
    packagingVersion: '4.0',
    name: 'etcd',
    version: `${VERSION}-${etcdVersion()}`,
    upgradesFrom: RELEASED_VERSIONS,
    downgradesTo: RELEASED_VERSIONS,
    // This is the first release with Mesos 1.9.
    minDcosReleaseVersion: '2.0',
    maintainer: 'The etcd-mesos project',
    description: 'A self-healing etcd cluster with rolling updates and point-in-time restore.',
    framework: true,
    selected: false,
    tags: ['etcd', 'key-value', 'database', 'coordination', 'kubernetes'],
    licenses: [{ name: 'Apache License 2.0', url: 'https://www.apache.org/licenses/LICENSE-2.0' }],
    // Some DC/OS CLIs hide the details of a validation error, but they print these notes just before it.
    preInstallNotes: [
      'This DC/OS Service is currently in preview.',
      'The defaults of this package are those of the configuration directory that it was built for, with its ' +
        'keys and backups. They suit only the first install of that service. For an upgrade or another service, ' +
        'run etcd-mesos start.',
      'Each member needs an agent with room for node.cpus, node.mem and node.disk. ' +
        'Each scheduler needs another 0.5 CPUs and 1 GiB of memory.',
      'Use scheduler.mem instead of etcd.mem, and scheduler.webui_url instead of ' +
        'etcd.admin-port and etcd.dns-suffix. To list the valid options, run: dcos package describe etcd --config',
      NEEDS_SECRET_STORE,
      'The dcos etcd command exists only for Linux. On macOS and Windows, install with --app.',
      'A cluster of package version 0.0.2, 0.0.3 or 0.1.0-3.3.12 cannot be updated in place. ' +
        'See docs/migrate.md in the etcd-mesos repository.',
    ].join('\n'),
    postInstallNotes: [
      'etcd is starting. Follow its progress with `dcos etcd status`, or open /service/<service.name>/ on your cluster.',
      "An agent's file API serves the members' volumes, with their data, and may serve mounted secrets. " +
        'Close it with --authenticate_http_readonly and the ACL access_sandboxes. See docs/security.md.',
      'To change an option, edit options.json in the configuration directory, and run etcd-mesos start.',
      'The manual is docs/dcos.md in the etcd-mesos repository.',
    ].join('\n'),
    postUninstallNotes:
      "The scheduler is deleting the members' data and releasing their resources. DC/OS removes the scheduler " +
      'when it has finished. If there is an archive, it is kept, and the members run until it has every write.\n' +
      'Until then, an install says "Package is already installed". The uninstall waits 20 minutes for a dead agent. ' +
      'To follow it, run: dcos package install etcd --cli --yes && dcos etcd status\n' +
      removalAdvice(),
  };
}

export const NEEDS_SECRET_STORE =
  'Options that end in _secret need the secret store of DC/OS Enterprise, or scheduler.secrets_directory. ' +
  'Without either, the install fails with "Object is not valid".';

function etcdVersion(): string {
  const file = path.resolve(import.meta.dirname, '../../docker/etcd/go.mod');
  const version = /go\.etcd\.io\/etcd\/server\/v3 v(\S+)/.exec(readFileSync(file, 'utf8'))?.[1];
  if (version === undefined) throw new Error(`${file} does not require go.etcd.io/etcd/server/v3`);
  return version;
}

function formatJson(value: unknown): string {
  return `${indented(value, '')}\n`;
}

/** Keeps short values on one line, because the deeply nested rules in config.json are unreadable otherwise. */
function indented(value: unknown, margin: string): string {
  const line = JSON.stringify(value, null, 1).replaceAll(/\n */g, ' ');
  if (typeof value !== 'object' || value === null || line.length <= INLINE_LENGTH_MAX) return line;
  const isArray = Array.isArray(value);
  const items = Object.entries(value).map(
    ([key, item]) =>
      `${margin}  ${isArray ? '' : `${JSON.stringify(key)}: `}${indented(item, `${margin}  `)}`,
  );
  return [isArray ? '[' : '{', items.join(',\n'), margin + (isArray ? ']' : '}')].join('\n');
}
