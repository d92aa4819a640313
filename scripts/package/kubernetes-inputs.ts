import { execFile } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { open } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { KUBERNETES_PROGRAMS, optionalProgramsIn, PAUSE_IMAGE, SECRETS_SCRIPT } from './kubernetes-files.ts';

/* Checks and completes what `--kubernetes` and `--secrets` name. */

export interface KubernetesInputs {
  readonly programs: string;
  /** The optional files that the directory `programs` has. */
  readonly extras: readonly string[];
  readonly secrets: string;
}

export const WHERE_TO_GET_KUBERNETES =
  'They are in kubernetes/server/bin of the server binaries at https://kubernetes.io/releases/download/.';
const ELF_MAGIC = '\x7fELF';
const ELF_X86_64 = 62;

/** Throws, before anything is written, if a program is unusable or the secrets would be published. */
export async function checkInputs(
  programs: string,
  secrets: string,
  output: string,
): Promise<KubernetesInputs> {
  const has = (name: string): boolean => existsSync(path.join(programs, name));
  const missing = KUBERNETES_PROGRAMS.filter((name) => !has(name));
  if (missing.length > 0)
    throw new Error(
      `${programs} lacks ${missing.join(', ')}. ${WHERE_TO_GET_KUBERNETES} Name that directory with --kubernetes.`,
    );
  const optional = optionalProgramsIn(programs);
  for (const name of [...KUBERNETES_PROGRAMS, ...optional]) {
    const file = path.join(programs, name);
    if (!(await isForLinuxX64(file))) throw new Error(`${file} is not a program for Linux on x86-64`);
  }
  assertUnpublished(secrets, output, '--secrets');
  return { programs, extras: [...optional, PAUSE_IMAGE].filter(has), secrets };
}

export function assertUnpublished(secrets: string, output: string, option: string): void {
  if (!`${withoutLinks(secrets)}/`.startsWith(path.join(withoutLinks(output), '/'))) return;
  throw new Error(
    `the secrets in ${secrets} would be published with ${output}; set ${option} to another directory`,
  );
}

async function isForLinuxX64(file: string): Promise<boolean> {
  await using handle = await open(file);
  const { buffer } = await handle.read(Buffer.alloc(20)).catch(() => ({ buffer: Buffer.alloc(20) }));
  return buffer.toString('latin1', 0, 4) === ELF_MAGIC && buffer.readUInt16LE(18) === ELF_X86_64;
}

function withoutLinks(file: string): string {
  return existsSync(file)
    ? realpathSync(file)
    : path.join(withoutLinks(path.dirname(file)), path.basename(file));
}

/** Creates the secrets of a new cluster, or adds what an existing cluster's directory lacks. Never replaces a file. */
export async function makeSecrets(directory: string, name: string): Promise<void> {
  const vip = `api.${name.replaceAll('/', '')}.marathon.l4lb.thisdcos.directory`;
  const args = [...(existsSync(directory) ? ['--complete'] : []), directory, vip];
  await promisify(execFile)(SECRETS_SCRIPT, args).catch((cause: Error & { stderr?: string }) => {
    throw new Error(cause.stderr?.trim() || cause.message, { cause });
  });
}
