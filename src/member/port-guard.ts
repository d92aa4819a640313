import { constants, type KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket, type TlsOptions } from 'node:tls';
import type { Clock } from '../base/ports.ts';
import { BAD_CERTIFICATE_STATUS, TLS_REQUIRED_STATUS } from '../protocol/members-port.ts';
import type { FileCredentials } from './file-credentials.ts';

/** Decides who may use the supervisor's port. */
export interface PortGuard {
  tlsOptions(): TlsOptions;
  /** Returns `null` if the request may proceed. Call it for each request, because a connection outlives changes. */
  refusal(socket: Socket): { readonly status: number; readonly error: string } | null;
}

/**
 * A closed member admits the valid certificates of its CAs, and any certificate for the order key. The scheduler thus
 * needs neither a CA nor a correct date to reach the member, and can renew certificates after all have expired.
 */
export function createPortGuard(
  credentials: Pick<FileCredentials, 'serverIdentity' | 'stored'>,
  schedulerKey: KeyObject,
  clock: Pick<Clock, 'wallMs'>,
): PortGuard {
  let current: { readonly identity: object; readonly options: TlsOptions } | null = null;
  return {
    tlsOptions() {
      const identity = credentials.serverIdentity();
      if (current?.identity !== identity) current = { identity, options: { ...identity, ...HANDSHAKE } };
      return current.options;
    },
    refusal(socket) {
      const state = credentials.stored();
      if (state?.setup.stage !== 'closed') return null;
      if (!(socket instanceof TLSSocket))
        return { status: TLS_REQUIRED_STATUS, error: 'this member requires TLS and a client certificate' };
      const certificate = socket.getPeerX509Certificate();
      if (certificate === undefined) return badCertificate('is missing');
      if (certificate.publicKey.equals(schedulerKey)) return null;
      if (!socket.authorized) return badCertificate(`is not accepted (${socket.authorizationError})`);
      if (certificate.validToDate.getTime() < clock.wallMs()) return badCertificate('has expired');
      return state.revoked.includes(certificate.serialNumber.toLowerCase())
        ? badCertificate('is revoked')
        : null;
    },
  };
}

const HANDSHAKE: TlsOptions = {
  minVersion: 'TLSv1.3',
  requestCert: true,
  rejectUnauthorized: false,
  // A resumed session would skip the check of the client's certificate.
  secureOptions: constants.SSL_OP_NO_TICKET,
};

const badCertificate = (problem: string) => ({
  status: BAD_CERTIFICATE_STATUS,
  error: `the client certificate ${problem}`,
});
