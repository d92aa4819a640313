import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { readKeySets } from '../../src/install/keys/key-sets.ts';
import { ownUserOf } from '../../src/install/keys/users.ts';
import { serviceOf } from '../../src/install/setup/systemd.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import { OWN_USER } from '../../src/protocol/member-user.ts';
import { directoriesIn } from '../../src/protocol/options/directory-options.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { type KubernetesChoice, saveKeysOf, USUAL_NAME } from './kubernetes-choice.ts';
import { makeSecrets } from './kubernetes-inputs.ts';
import { keySetsOf } from './kubernetes-keys.ts';
import { fitToSite } from './new-kubernetes.ts';
import { parseOptionsFile } from './options-file.ts';
import type { Dcos } from './run-dcos.ts';
import { installedApp, type Site } from './site.ts';

/* The options with which the two packages of Kubernetes find etcd and their secrets. */

const PACKAGE_NAMES = ['kubernetes', 'kubernetes-node'] as const;
type PackageName = (typeof PACKAGE_NAMES)[number];
export type PackageOptions = Readonly<Record<PackageName, JsonObject>>;

const read = (file: string): unknown => parseOptionsFile(readFileSync(file), file);

/** Creates or completes the secrets, the options files and the list for a delivery, and returns the options. */
export async function prepareKubernetes(
  choice: KubernetesChoice,
  site: Site,
  dcos: Dcos | null,
): Promise<PackageOptions> {
  const { name, secrets } = choice;
  if (dcos !== null) refuseSecondSecrets(choice, site, dcos);

  const areNew = !existsSync(secrets);
  await makeSecrets(secrets, name);
  shareProxyToken(site.setup.directory, secrets, areNew);

  const completed = kubernetesOptionsOf(choice, site);
  const isInstalled = (app: string): boolean => dcos !== null && installedApp(dcos, app) !== undefined;
  const isNew = !existsSync(optionsFileOf(secrets, 'kubernetes')) && !isInstalled(name);
  const ofSite =
    isNew &&
    (await fitToSite(site, {
      options: completed.kubernetes,
      choosesHosts: areNew && !site.usesStore,
      isEtcdInstalled: isInstalled(site.setup.options.frameworkName),
      others: await readOtherOptions(choice, site),
    }));
  const chosen = { ...ofSite, ...(areNew && name !== USUAL_NAME && { 'etcd-prefix': `/${name}` }) };
  const options = { ...completed, kubernetes: merge({ kubernetes: chosen }, completed.kubernetes) };

  const sets = keySetsOf(secrets, options.kubernetes, options['kubernetes-node']);
  await saveKeysOf(name, site.setup.directory, sets);
  for (const one of PACKAGE_NAMES)
    writeFileSync(optionsFileOf(secrets, one), `${JSON.stringify(options[one], null, 2)}\n`);
  return options;
}

async function readOtherOptions({ name }: KubernetesChoice, { setup }: Site): Promise<readonly JsonObject[]> {
  const sets = await readKeySets(setup.directory);
  const others = sets.filter(({ app, service }) => app === service && service !== `/${name}`);

  const files = others.map(({ from }) => optionsFileOf(from, 'kubernetes'));
  return files.map((file) => (existsSync(file) ? Object(read(file)) : {}));
}

/** New secrets would not match those that the cluster already has. */
function refuseSecondSecrets({ name, secrets }: KubernetesChoice, { usesStore }: Site, dcos: Dcos): void {
  // This is asked in any case, so that a CLI without `security` is noticed before anything is built.
  const areStored = usesStore && dcos.ask('security', 'secrets', 'get', `${name}/ca-crt`) !== null;
  if (existsSync(secrets) || (!areStored && installedApp(dcos, name) === undefined)) return;
  throw new Error(
    `the cluster already has secrets for Kubernetes, but ${secrets} does not exist; set --secrets to their directory, or --kubernetes-name for another Kubernetes`,
  );
}

/** New secrets get the token that etcd has for its proxies. Older ones keep theirs, so etcd must know it. */
function shareProxyToken(directory: string, secrets: string, areNew: boolean): void {
  const [own, roles] = [path.join(secrets, 'etcd.token'), path.join(directory, 'roles')];
  if (areNew) writeFileSync(own, readFileSync(path.join(directory, 'proxy/proxy.token')));
  if (readFileSync(roles, 'utf8').split(/\s+/).includes(readFileSync(own, 'utf8').trim())) return;
  throw new Error(
    `etcd does not know the token in ${own}. Add the line "TOKEN control-plane proxy" to ${roles}.`,
  );
}

export const optionsFileOf = (secrets: string, name: PackageName): string =>
  path.join(secrets, `${name}.json`);

/** Kubernetes keeps its secrets in the same way as etcd. What an options file already sets is kept. */
export function kubernetesOptionsOf(
  choice: KubernetesChoice,
  { setup, options, usesStore }: Site,
): PackageOptions {
  const { secrets } = choice;
  const complete = (packageName: PackageName, section: string, wanted: object): JsonObject => {
    const file = optionsFileOf(secrets, packageName);
    const name = packageName.replace(USUAL_NAME, choice.name);
    const place = {
      [section]: { name, 'secrets-directory': usesStore ? '' : `/etc/${serviceOf('scheduler', name)}` },
    };
    return merge(merge(wanted, place), existsSync(file) ? Object(read(file)) : {});
  };

  const master = settingsOf(options)['mesos.master'];
  const toEtcd = {
    kubernetes: { 'etcd-mesos-framework-name': setup.options.frameworkName, 'etcd-tls': true },
    ...(master !== undefined && { mesos: { master } }),
  };
  const nodes = complete('kubernetes-node', 'node', { node: { 'control-plane': choice.name } });
  const fromKeys = {
    kubernetes: existsSync(path.join(secrets, 'encryption.key')) ? { 'encryption-key': true } : {},
    node: { 'secrets-directory': settingsOf(nodes)['node.secrets-directory'] ?? '' },
  };
  const controlPlane = complete('kubernetes', 'kubernetes', merge(toEtcd, fromKeys));

  const { name = choice.name, 'secrets-directory': onAgents } = settingsOf(controlPlane['kubernetes']);
  const keyFolders = [settingsOf(options)['scheduler.secrets_directory'], onAgents];
  const secret = [
    ...directoriesIn(setup.options),
    // A node knows the usual folders.
    ...keyFolders.flatMap((folder) => (!folder || folder.startsWith('/etc/etcd-mesos') ? [] : folder)),
  ];
  // With a secret store no delivery creates a user, and `init` has asked for one.
  const user = onAgents ? ownUserOf(name) : setup.options.user;
  return {
    kubernetes: hiding(
      secret,
      merge(user === null || user === OWN_USER ? {} : { kubernetes: { user } }, controlPlane),
    ),
    'kubernetes-node': hiding(secret, nodes),
  };
}

/** Adds to the directories that the nodes hide. A former backup location stays, because it may still have backups. */
function hiding(directories: readonly string[], options: JsonObject): JsonObject {
  const former = settingsOf(options)['node.hidden-paths']?.match(/[^:]+/g) ?? [];
  const all = new Set([...former, ...directories.map(nameablePartOf).filter((one) => one !== '/')]);
  return all.size === 0 ? options : merge(options, { node: { 'hidden-paths': [...all].join(':') } });
}

/** The option cannot hold every character, but hiding a parent does as well. */
function nameablePartOf(directory: string): string {
  return /[:"\\\t\n\r]/.test(directory) ? nameablePartOf(path.dirname(directory)) : directory;
}
