import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { HOUR_MS } from '../../src/base/duration.ts';
import { quote } from '../../src/base/shell-quote.ts';
import { agentCopyLines } from '../../src/install/setup/agent-copy.ts';
import { copyLinesOf } from '../../src/install/setup/marathon.ts';
import { settingsOf } from '../../src/install/start/changes.ts';
import type { Addresses } from './addresses.ts';
import { RUNTIME_PROGRAMS, TUNNEL_PROGRAMS } from './kubernetes-files.ts';
import type { KubernetesInputs } from './kubernetes-inputs.ts';
import { type AppSecrets, optionsFileOf, type PackageOptions, secretsOfApps } from './kubernetes-options.ts';
import { type Dcos, lineOf } from './run-dcos.ts';
import type { Site } from './site.ts';
import { privateKeysOf } from './site-defaults.ts';
import { REPOSITORY } from './universe-files.ts';

/* The steps between the build and `dcos package install`. They are printed, or run with --publish. */

/** Cosmos rejects a repository that is served as application/json. */
const REPOSITORY_TYPE = 'application/vnd.dcos.universe.repo+json;charset=utf-8;version=v4';

/** What was built, and for which cluster. */
export interface Built extends Addresses {
  readonly site: Site;
  readonly kubernetes?: (KubernetesInputs & { readonly options: PackageOptions }) | null;
}

/** A command of `dcos`. */
interface Step {
  readonly words: readonly string[];
  readonly isDone?: (dcos: Dcos) => boolean;
}

/** Tells the user how to publish and install what was built. */
export function nextSteps(directory: string, built: Built): string {
  const { url, image } = built;
  const push = pushOf(image);
  const imageStep =
    push === null
      ? `Check that the agents can pull ${image}.`
      : `Build and push the image, in Docker's own format, because Mesos cannot pull an OCI image or an index.
   To use another registry, run this command again with --image.
     ${push}`;
  return `Wrote the package to ${directory}

1. ${imageStep}

2. Publish the directory at ${url}/. DC/OS needs a special Content-Type for ${REPOSITORY}.
   With nginx:
     location = ${new URL(`${url}/${REPOSITORY}`).pathname} { types {} default_type "${REPOSITORY_TYPE}"; }
   With S3:
     aws s3 cp --recursive ${quote(directory)} s3://BUCKET/PREFIX/
     aws s3 cp ${quote(path.join(directory, REPOSITORY))} s3://BUCKET/PREFIX/ --content-type "${REPOSITORY_TYPE}"

3. Prepare the cluster. If the directory is already served, --publish does steps 1 and 3 for you.
     ${clusterSteps(built)
       .map(({ words }) => lineOf(words))
       .join('\n     ')}

4. ${installSteps(built)}`;
}

/** Runs the steps against the attached cluster, and returns what is left to do. It is safe to repeat. */
export function publish(built: Built, dcos: Dcos, env: NodeJS.ProcessEnv): string {
  const push = pushOf(built.image);
  if (push !== null) {
    process.stderr.write(`running: ${push}\n`);
    const cwd = path.resolve(import.meta.dirname, '../..');
    if (spawnSync('sh', ['-c', push], { cwd, env, stdio: 'inherit', timeout: 2 * HOUR_MS }).status !== 0)
      throw new Error(
        'That command has failed. Correct it and repeat, or leave out --publish to see all steps.',
      );
  }
  for (const { words, isDone } of clusterSteps(built)) {
    const isNeeded = isDone?.(dcos) !== true;
    process.stderr.write(`${isNeeded ? 'running' : 'skipping'}: ${lineOf(words)}\n`);
    if (isNeeded) process.stdout.write(dcos.run(...words));
  }
  return installSteps(built);
}

function pushOf(image: string): string | null {
  const command = `docker buildx build --file docker/Dockerfile --platform linux/amd64 --provenance=false --sbom=false \\
       --output type=image,name=${image},oci-mediatypes=false,push=true .`;
  // A digest names an image that is already built, and cannot be used as a tag.
  return image.includes('@') ? null : command;
}

function clusterSteps({ url, site, kubernetes }: Built): readonly Step[] {
  const address = `${url}/${REPOSITORY}`;
  const repository: Step = {
    words: ['package', 'repo', 'add', '--index=0', 'etcd-mesos', address],
    isDone: (dcos) => dcos.run('package', 'repo', 'list').split('\n').includes(`etcd-mesos: ${address}`),
  };
  const directory: Step = { words: ['config', 'set', 'etcd.config', site.setup.directory] };
  if (!kubernetes) return [repository, directory];
  const { secrets, options } = kubernetes;
  const setting = { words: ['config', 'set', 'kubectl.kubeconfig', path.join(secrets, 'admin.yaml')] };
  const stored = secretsOfApps(secrets, options).filter(({ onAgents }) => onAgents === null);
  return [
    repository,
    directory,
    setting,
    ...stored.flatMap(({ folder, files }) =>
      files.map((one) => storeStep(path.join(folder, one.file), one.path)),
    ),
  ];
}

/** Never replaces a secret. */
function storeStep(file: string, name: string): Step {
  const isDone = (dcos: Dcos): boolean => {
    const stored = dcos.ask('security', 'secrets', 'get', name);
    if (stored === null) return false;
    // The CLI may indent or escape the lines.
    if (
      !readFileSync(file, 'utf8')
        .split(/\s+/)
        .every((word) => stored.includes(word))
    )
      process.stderr.write(`warning: the secret ${name} seems to differ from ${file}\n`);
    return true;
  };
  return { words: ['security', 'secrets', 'create', '--file', file, name], isDone };
}

function installSteps({ site, kubernetes }: Built): string {
  const first = etcdStepOf(site);
  if (!kubernetes)
    return `${first}\n\nTo prepare Kubernetes too, add --kubernetes. See docs/kubernetes.md.\n`;
  const { secrets, options, extras, programs } = kubernetes;
  const apps = secretsOfApps(secrets, options);
  const isPublic = privateKeysOf(options.kubernetes).length === 0;
  const flags = isPublic ? [] : [`--options=${optionsFileOf(secrets, 'kubernetes')}`];
  const lacking = RUNTIME_PROGRAMS.filter((name) => !extras.includes(name)).join(', ');
  const notes = [
    !TUNNEL_PROGRAMS.every((name) => extras.includes(name)) &&
      `Webhooks and aggregated APIs will not work without Konnectivity. To add it, repeat this command after:
     ./scripts/build-kubernetes ${quote(programs)}`,
    `Keep a copy of ${secrets}. The backups of etcd do not include it.`,
    lacking && `The nodes' agents need these programs, unless you add them to --kubernetes: ${lacking}.`,
  ];
  return `${copyStepOf(apps, secrets)}${first}
     ${lineOf(['package', 'install', ...flags, 'kubernetes'])}
     dcos kubectl get nodes

${notes.filter(Boolean).join('\n')}\n`;
}

function etcdStepOf({ setup, options, usesStore }: Site): string {
  const copy = usesStore ? [] : copyLinesOf(setup, settingsOf(options)['scheduler.secrets_directory']);
  const start = `etcd-mesos start --config ${quote(setup.directory)}`;
  const withheld = privateKeysOf(options).join(', ');
  if (withheld !== '')
    return [...copy, `Install or upgrade. The package does not publish ${withheld}.`, `     ${start}`].join(
      '\n',
    );

  return [
    ...copy,
    `To upgrade a service that is installed, run: ${start}`,
    'Otherwise, install. On macOS and Windows, add --app, because the subcommands exist only for Linux.',
    '     dcos package install etcd',
  ].join('\n');
}

function copyStepOf(apps: readonly AppSecrets[], secrets: string): string {
  const sets = apps.flatMap(({ user, folder, onAgents, files }) =>
    onAgents === null
      ? []
      : [{ from: folder, to: onAgents, user, names: files.map(({ file }) => file), identity: 'ca.crt' }],
  );
  if (sets.length === 0) return '';
  const optionFiles = apps.map(({ name }) => optionsFileOf(secrets, name));
  return `${agentCopyLines('Kubernetes', sets).join('\n')}
   That is every agent, unless you set hostname-pattern in ${optionFiles.join(' and ')}.
   Then give each agent only its part of the loop.\n`;
}
