import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { describeError } from '../../base/errors.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import { caAnswerSchema, certificateAnswerSchema, createKeyPair, TLS_PATHS } from '../../protocol/api/tls.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { certificateProblem } from '../../protocol/tls/certificate-check.ts';
import { needsCertificate } from '../http/operator-credentials.ts';
import { createSystemClock } from '../machine/clock.ts';
import { type ClientFiles, clientPathsOf, writeClientFiles } from '../tls/client-files.ts';
import type { LocalTrial } from './local-up.ts';
import { KEYS_FOLDER } from './trial-directory.ts';

/** The certificate with which the user's `etcdctl` reaches a trial cluster. */
export interface TrialClient {
  readonly files: ClientFiles;
  readonly identity: ClientIdentity;
}

/** How `etcdctl` gets in. An error says why there is no certificate, for example that the API needs a token. */
export type ClientAccess = TrialClient | 'plain' | Error;

export interface ClientKeeper {
  current(): TrialClient | null;
  /** Answers at once, and gets a certificate in the background when the cluster's CAs have changed. */
  accessFor(view: PublishedView): ClientAccess | 'pending';
}

const NAME = 'trial';
const RETRY_MS = 10_000;

export function createClientKeeper(trial: LocalTrial): ClientKeeper {
  const clock = createSystemClock();
  let client: TrialClient | null = null;
  let problem: Error | null = null;
  let knownAuthorities: string | null = null;
  let isOpening = false;
  let retryAtMs = 0;

  const open = async (authorities: string, isServing: boolean): Promise<void> => {
    isOpening = true;
    try {
      client = await openTrialClient(trial);
      knownAuthorities = authorities;
    } catch (error) {
      // A scheduler that is still starting may not be able to sign yet.
      if (!isServing) return;

      problem = new Error(describeError(error));
      retryAtMs = clock.monotonicMs() + RETRY_MS;
    } finally {
      isOpening = false;
    }
  };

  return {
    current: () => client,
    accessFor: ({ tls, health }) => {
      const authorities = tls?.authorities.map(({ id, signs }) => `${id} ${signs}`).join() ?? '';
      if (
        authorities !== '' &&
        authorities !== knownAuthorities &&
        !isOpening &&
        clock.monotonicMs() >= retryAtMs
      )
        void open(authorities, health.state === 'healthy');

      return needsCertificate(tls) ? (client ?? problem ?? 'pending') : 'plain';
    },
  };
}

/** Issues a certificate, unless the trial's directory has one that is still valid under the cluster's CA. */
async function openTrialClient({ api, directory }: LocalTrial): Promise<TrialClient> {
  const files = clientPathsOf(path.join(directory, KEYS_FOLDER), NAME);
  const { ca } = await api.read(TLS_PATHS.ca, caAnswerSchema);
  const read = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');
  let identity: ClientIdentity = { ca, cert: await read(files.certificate), key: await read(files.key) };

  if (certificateProblem(identity, createSystemClock().wallMs()) !== null) {
    const { key, publicKey } = createKeyPair();
    const answer = await api.post(TLS_PATHS.issue, { name: NAME, publicKey });
    identity = { ca, key, cert: certificateAnswerSchema.parse(JSON.parse(answer)).certificate };
  }

  await writeClientFiles(files, { ca, certificate: identity.cert, key: identity.key }, true);
  return { files, identity };
}
