import { execFile } from 'node:child_process';
import type { Clock } from '../../base/ports.ts';
import type { DcosCluster } from '../http/admin-router.ts';

export interface KubectlCall {
  readonly cluster: DcosCluster;
  /** The ID of the control plane's app. */
  readonly app: string;
  /** The path of the real kubectl. */
  readonly kubectl: string;
  /** The user's arguments. */
  readonly words: readonly string[];
  readonly clock: Clock;
  readonly warn: (notice: string) => void;
}

export interface KubectlOutput {
  readonly stdout: string;
  readonly stderr: string;
}

const OUTPUT_BYTES_MAX = 2 ** 26;

/** Reads a path of the API with the user's kubeconfig. Returns `null` if the signal comes first. */
export function getRaw(
  { kubectl }: KubectlCall,
  server: string,
  path: string,
  signal: AbortSignal,
): Promise<KubectlOutput | null> {
  const args = ['get', `--raw=${path}`, `--server=${server}`, '--tls-server-name=kubernetes'];

  return new Promise((resolve) => {
    const child = execFile(kubectl, args, { signal, maxBuffer: OUTPUT_BYTES_MAX }, (_error, stdout, stderr) =>
      resolve(signal.aborted ? null : { stdout, stderr }),
    );
    child.stdin?.end();
  });
}
