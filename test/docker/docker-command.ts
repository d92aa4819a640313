import { execFile } from 'node:child_process';
import path from 'node:path';

export const REPOSITORY = path.resolve(import.meta.dirname, '../..');
const COMMAND_MS_MAX = 5 * 60_000;
const BUILD_MS_MAX = 30 * 60_000;
const PROXY_VARIABLES = ['http_proxy', 'https_proxy', 'no_proxy', 'HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'];

/** Runs `docker` in the repository's root and returns its trimmed stdout. If it fails, the error has its output. */
export async function docker(
  args: readonly string[],
  options: { readonly timeoutMs?: number; readonly environment?: Readonly<Record<string, string>> } = {},
): Promise<string> {
  const settings = {
    cwd: REPOSITORY,
    env: { ...process.env, ...options.environment },
    timeout: options.timeoutMs ?? COMMAND_MS_MAX,
    maxBuffer: 64 * 1024 * 1024,
  };
  return await new Promise((resolve, reject) => {
    execFile('docker', args, settings, (error, stdout) => {
      if (error === null) resolve(stdout.trim());
      else reject(new Error(`${error.message}\n${stdout.slice(-4000)}`));
    });
  });
}

export async function dockerSucceeds(args: readonly string[]): Promise<boolean> {
  return await docker(args).then(
    () => true,
    () => false,
  );
}

export interface ImageBuild {
  readonly tag: string;
  /** The build context. Relative paths start at the repository's root. */
  readonly context: string;
  /** Defaults to `Dockerfile` in the context. */
  readonly dockerfile?: string;
  readonly buildArguments?: Readonly<Record<string, string>>;
}

/** Builds an image with the engine's layer cache. The build reaches package servers in the same way as this machine. */
export async function buildImage({
  tag,
  context,
  dockerfile,
  buildArguments = {},
}: ImageBuild): Promise<void> {
  const variables = [
    ...PROXY_VARIABLES.filter((name) => name in process.env),
    ...Object.entries(buildArguments).map(([name, value]) => `${name}=${value}`),
  ];
  await docker(
    [
      ...['build', '--force-rm', '--network=host', `--tag=${tag}`],
      ...(dockerfile === undefined ? [] : [`--file=${dockerfile}`]),
      ...variables.map((variable) => `--build-arg=${variable}`),
      context,
    ],
    { timeoutMs: BUILD_MS_MAX },
  );
}
