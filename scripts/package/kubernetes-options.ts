import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { DCOS_FILE } from '../../src/install/setup/dcos.ts';
import { type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import { renderKubernetes, renderKubernetesNode } from './kubernetes-app.ts';
import { makeSecrets } from './kubernetes-inputs.ts';
import { parseOptionsFile } from './options-file.ts';
import { type Dcos, hasSecretStore } from './run-dcos.ts';

/* The options with which the two packages of Kubernetes find etcd and their secrets. */

type PackageName = 'kubernetes' | 'kubernetes-node';
export type PackageOptions = Readonly<Record<PackageName, JsonObject>>;

/** What Kubernetes must know of a directory from `etcd-mesos init`. */
export interface EtcdSetup {
  readonly directory: string;
  readonly name: string;
  readonly master: string | undefined;
  readonly usesStore: boolean;
}

const etcdSchema = z.object({
  service: z.object({ name: z.string().default('etcd') }).prefault({}),
  mesos: z.object({ master: z.string().optional() }).prefault({}),
  scheduler: z.object({ secrets_directory: z.string().default('') }).prefault({}),
});

const read = (file: string): unknown => parseOptionsFile(readFileSync(file), file);

export function readEtcdSetup(directory: string): EtcdSetup {
  const file = path.join(directory, DCOS_FILE);
  const { data } = etcdSchema.safeParse(existsSync(file) ? read(file) : null);
  if (data === undefined)
    throw new Error(`${file} does not hold etcd’s options. First run etcd-mesos init --run-with dcos.`);
  const { service, mesos, scheduler } = data;
  return {
    directory,
    name: service.name,
    master: mesos.master,
    usesStore: scheduler.secrets_directory === '',
  };
}

/** Kubernetes keeps its secrets in the same way as etcd. Without `--config`, the attached cluster decides. */
export async function prepareKubernetes(
  secrets: string,
  etcd: EtcdSetup | null,
  dcos: Dcos | null,
): Promise<PackageOptions | null> {
  const hasStore = dcos === null || hasSecretStore(dcos);
  const usesStore = etcd?.usesStore ?? hasStore;
  if (usesStore && !hasStore)
    throw new Error(
      'the cluster has no secret store; make the directory with etcd-mesos init --run-with dcos',
    );
  if (dcos !== null && usesStore) refuseSecondSecrets(secrets, dcos);
  const areNew = !existsSync(secrets);
  await makeSecrets(secrets);
  if (etcd !== null) shareProxyToken(etcd, secrets, areNew);
  return completeOptions(secrets, etcd, usesStore);
}

/** New secrets would not match those that the cluster already has. */
function refuseSecondSecrets(secrets: string, dcos: Dcos): void {
  // This is asked in any case, so that a CLI without `security` is noticed before anything is built.
  if (dcos.ask('security', 'secrets', 'get', 'kubernetes/ca-crt') === null || existsSync(secrets)) return;
  throw new Error(
    `the cluster already has secrets for Kubernetes, but ${secrets} does not exist; set --secrets to their directory`,
  );
}

/** New secrets get the token that etcd has for its proxies. Older ones keep theirs, so etcd must know it. */
function shareProxyToken({ directory }: EtcdSetup, secrets: string, areNew: boolean): void {
  const [own, roles] = [path.join(secrets, 'etcd.token'), path.join(directory, 'roles')];
  if (areNew) writeFileSync(own, readFileSync(path.join(directory, 'proxy/proxy.token')));
  if (readFileSync(roles, 'utf8').split(/\s+/).includes(readFileSync(own, 'utf8').trim())) return;
  throw new Error(
    `etcd does not know the token in ${own}. Add the line "TOKEN control-plane proxy" to ${roles}.`,
  );
}

export const optionsFileOf = (secrets: string, name: PackageName): string =>
  path.join(secrets, `${name}.json`);

/**
 * Writes the options files, and returns their contents. What a file already sets is kept. Returns `null` if the
 * packages' defaults fit.
 */
function completeOptions(secrets: string, etcd: EtcdSetup | null, usesStore: boolean): PackageOptions | null {
  if (etcd === null && usesStore) return null;
  const complete = (name: PackageName, section: string, wanted: object): JsonObject => {
    const file = optionsFileOf(secrets, name);
    const place = { [section]: usesStore ? {} : { 'secrets-directory': `/etc/etcd-mesos-${name}` } };
    const options = merge(merge(wanted, place), existsSync(file) ? Object(read(file)) : {});
    writeFileSync(file, `${JSON.stringify(options, null, 2)}\n`);
    return options;
  };
  const toEtcd = etcd && {
    kubernetes: { 'etcd-mesos-framework-name': etcd.name, 'etcd-tls': true },
    ...(etcd.master !== undefined && { mesos: { master: etcd.master } }),
  };
  return {
    kubernetes: complete('kubernetes', 'kubernetes', toEtcd ?? {}),
    'kubernetes-node': complete('kubernetes-node', 'node', {}),
  };
}

/** The secrets that one of the two apps reads. */
export interface AppSecrets {
  readonly name: PackageName;
  readonly user: string;
  /** Where the files are on this machine. */
  readonly folder: string;
  /** Where the app expects them on its agents, or `null` if it reads the secret store. */
  readonly onAgents: string | null;
  /** Each file, with its path in the secret store. */
  readonly files: readonly { readonly file: string; readonly path: string }[];
}

export function secretsOfApps(directory: string, options: PackageOptions | null): readonly AppSecrets[] {
  const apps = [
    ['kubernetes', 'kubernetes', renderKubernetes, directory, { 'etcd-tls': true }],
    ['kubernetes-node', 'node', renderKubernetesNode, path.join(directory, 'node'), {}],
  ] as const;
  return apps.map(([name, section, render, folder, always]) => {
    const given = options?.[name] ?? {};
    const onAgents = (given[section] as Record<string, string> | undefined)?.['secrets-directory'] || null;
    // Only an app that reads the store lists its files.
    const app = render(merge(given, { [section]: { ...always, 'secrets-directory': '' } }));
    const files = app.container.volumes.map(({ containerPath, secret = '' }) => ({
      file: path.basename(containerPath),
      path: app.secrets[secret]?.source ?? '',
    }));
    return { name, user: app.user, folder, onAgents, files };
  });
}
