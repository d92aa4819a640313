import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import type { ClientIdentity } from '../../src/etcd/port.ts';
import { stageOf, type TlsStage } from '../../src/protocol/tls/member-tls.ts';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX, type SettledCluster } from '../production/trial.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';

export const API_TOKEN = 'the-token-that-has-all-rights';

/** A trial whose schedulers and commands have a token. The writers and checks of a trial work in every stage. */
export interface TlsTrial extends RecoveryTrial {
  readonly tokenFile: string;
  /** Runs `tls issue NAME`. */
  issue(name: string, ...flags: readonly string[]): Promise<IssuedFiles>;
  /** Waits until the cluster is settled, with all members in this stage. */
  inStage(stage: TlsStage): Promise<SettledCluster>;
}

export interface IssuedFiles {
  readonly identity: ClientIdentity;
  readonly paths: ClientIdentity;
  /** `--cacert`, `--cert` and `--key`, for etcdctl. */
  readonly flags: readonly string[];
}

/** Starts Mesos, but no scheduler. Pass `--tls=required` to `start` for a closed cluster. */
export async function startTlsTrial(
  context: TestContext,
  options?: Parameters<typeof startRecoveryTrial>[1],
): Promise<TlsTrial> {
  const base = await startRecoveryTrial(context, options);
  const tokenFile = join(base.directory, 'api-token');
  writeFileSync(tokenFile, `${API_TOKEN}\n`, { mode: 0o600 });
  const { startBuilt } = base;
  // The methods of `base` call each other, so replace them in place.
  const trial: TlsTrial = Object.assign(base, {
    tokenFile,
    startBuilt: (entry, ...args) => startBuilt(entry, '--api-token-file', tokenFile, ...args),
    cli: async (...args) => {
      const url = await until('the scheduler to listen', PHASE_MS_MAX, () => trial.scheduler().apiUrl());
      return await runCli(
        [...args, '--scheduler', url],
        { ETCD_MESOS_TOKEN_FILE: tokenFile },
        null,
        PHASE_MS_MAX,
      );
    },
    issue: async (name, ...flags) => {
      const directory = join(base.directory, 'issued', name);
      await trial.command('tls', 'issue', name, '--out', directory, ...flags);
      const paths = {
        ca: join(directory, 'ca.pem'),
        cert: join(directory, `${name}.crt`),
        key: join(directory, `${name}.key`),
      };
      const read = (part: keyof ClientIdentity): string => readFileSync(paths[part], 'utf8');
      return {
        identity: { ca: read('ca'), cert: read('cert'), key: read('key') },
        paths,
        flags: ['--cacert', paths.ca, '--cert', paths.cert, '--key', paths.key],
      };
    },
    inStage: async (stage) =>
      await base.settled(`the stage ${stage}`, ({ seats }) => seats.every((seat) => stageOf(seat) === stage)),
  } satisfies Partial<TlsTrial>);
  return trial;
}

/** Deploys three members with `--tls=required` and further scheduler options. */
export async function startClosedCluster(
  context: TestContext,
  ...args: readonly string[]
): Promise<TlsTrial> {
  const trial = await startTlsTrial(context);
  trial.start('--tls=required', ...args);
  await trial.inStage('closed');
  return trial;
}
