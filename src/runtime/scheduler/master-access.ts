import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { basicHeaders, type MasterHeaders } from '../../mesos/credentials.ts';
import { createIamHeaders } from '../../mesos/iam-login.ts';
import {
  createOperatorClient,
  type OperatorClient,
  type OperatorClientOptions,
} from '../../mesos/operator-client.ts';
import { parseServiceAccount, type ServiceAccount } from '../../mesos/service-account.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { readCaFile } from '../http/ca-file.ts';
import { readSecret, readSecretText } from '../machine/secret-file.ts';

/** The credentials and CA certificates that the scheduler uses to connect to the Mesos masters. */
export interface MasterAccess {
  readonly principal: string;
  /** CA certificates in PEM format, trusted in addition to the system's CAs. */
  readonly ca: string | null;
  /** Provides the authentication headers for the masters, or `undefined` if no credentials are configured. */
  headers(ports: { readonly transport: HttpTransport; readonly clock: Clock }): MasterHeaders | undefined;
}

export type AccessOptions = Pick<
  SchedulerOptions,
  'principal' | 'secretFile' | 'serviceAccount' | 'masterCaFile'
>;

/**
 * Reads the credential and CA files specified in the options. Rejects with a `StartError` or a `ServiceAccountError` if
 * a file is unusable. Rejects with an `OptionsError` if the principal differs from the service account.
 * @param sandbox the scheduler's own Mesos sandbox. DC/OS may pass paths that are relative to this directory.
 */
export async function openMasterAccess(
  options: AccessOptions,
  sandbox: string | undefined,
): Promise<MasterAccess> {
  const ca =
    options.masterCaFile === null ? null : await readCaFile('--master-ca-file', options.masterCaFile);
  if (options.serviceAccount !== null) {
    const account = await readServiceAccount(options.serviceAccount, sandbox);
    return {
      principal: principalOf(account, options.principal),
      ca,
      headers: ({ transport, clock }) => createIamHeaders({ transport, clock, account }),
    };
  }
  const principal = options.principal ?? '';
  const secret = options.secretFile === null ? null : await readSecret('--secret-file', options.secretFile);
  return {
    principal,
    ca,
    headers: () => (secret === null ? undefined : basicHeaders(principal, secret)),
  };
}

/** Creates a client for the masters' operator API that sends the configured credentials. */
export function operatorClientOf(
  access: MasterAccess,
  ports: Omit<OperatorClientOptions, 'masterHeaders'>,
): OperatorClient {
  const masterHeaders = access.headers(ports);
  return createOperatorClient({ ...ports, ...(masterHeaders && { masterHeaders }) });
}

/** @param given a file path or inline JSON, since DC/OS may pass either form */
async function readServiceAccount(given: string, sandbox: string | undefined): Promise<ServiceAccount> {
  if (given.trimStart().startsWith('{')) return parseServiceAccount(given);
  // Fall back to the sandbox for relative paths, because a scheduler in Docker has a different working directory.
  const isInSandbox = sandbox !== undefined && !path.isAbsolute(given) && !existsSync(given);
  const file = isInSandbox ? path.join(sandbox, given) : given;
  return parseServiceAccount(await readSecretText('--service-account-file', file), file);
}

/**
 * Returns the service account's name as the principal. Throws if `--principal` differs, because Mesos would reject the
 * mismatch.
 */
function principalOf({ uid }: ServiceAccount, principal: string | null): string {
  if (principal === null || principal === uid) return uid;
  throw new OptionsError([
    {
      code: 'contradiction',
      where: '--principal',
      message: `--principal is "${principal}", but the service account is "${uid}"; they must be the same`,
      hint: 'Remove --principal. It defaults to the name of the service account.',
    },
  ]);
}
