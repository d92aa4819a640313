import { existsSync } from 'node:fs';
import { describeError } from '../../base/errors.ts';
import { StartError } from '../start-error.ts';
import { DEFAULT_LISTEN, type ListenAddress, SOCKET_PATH_BYTES_MAX } from './client-listeners.ts';
import {
  earlierFilesOf,
  type ProxyFileOptions,
  savedViewPathOf,
  socketPathOf,
  writeNote,
} from './proxy-files.ts';

/*
 * Where a proxy listens. Every user of a host can reach loopback, so a new proxy with a certificate gets a Unix socket.
 * One that has run before keeps its address, because its clients know no other (rule D2).
 */

export interface AddressOptions extends ProxyFileOptions {
  /** `null` if no address was typed. */
  readonly listen: readonly ListenAddress[] | null;
  readonly tokenFile: string | null;
  readonly moveFromCertificateFile: string | null;
}

/** An empty file beside the saved view has this as its extension. It cannot be damaged, and outlasts the view's removal. */
type Choice = 'typed' | 'socket' | 'loopback';

const HINT = 'Use another --data-dir, or name an address with --listen-client-urls.';

function holdsCertificate({ tokenFile, moveFromCertificateFile }: AddressOptions): boolean {
  return tokenFile !== null || moveFromCertificateFile !== null;
}

export function clientAddressesOf(options: AddressOptions): readonly ListenAddress[] {
  if (options.listen !== null) return options.listen;

  return choiceOf(options) === 'socket' ? [{ path: socketPathOf(options) }] : [DEFAULT_LISTEN];
}

/**
 * Returns the addresses, and notes the choice for later starts. Call it before the view is first saved. Rejects with a
 * {@link StartError}.
 */
export async function settleClientAddresses(options: AddressOptions): Promise<readonly ListenAddress[]> {
  const choice = choiceOf(options);
  const socket = socketPathOf(options);
  if (choice === 'socket' && Buffer.byteLength(socket) > SOCKET_PATH_BYTES_MAX)
    throw new StartError('cannot-listen', `${socket} is too long for a Unix socket`, { hint: HINT });

  // A proxy with a typed address may share the view of one that depends on the default.
  const isNoteworthy = choice !== 'typed' || !existsSync(savedViewPathOf(options));
  try {
    if (isNoteworthy) await writeNote(noteOf(options, choice));
  } catch (cause) {
    // At any other address, a proxy serves without its data directory.
    if (choice === 'socket')
      throw new StartError('cannot-listen', `cannot listen at ${socket}: ${describeError(cause)}`, {
        cause,
        hint: HINT,
      });
  }

  return clientAddressesOf(options);
}

/**
 * Returns a function that writes today's notes again, and never rejects. If the data directory is deleted, the next start
 * would otherwise find only a new view, and choose other addresses.
 */
export async function rememberNotes(options: ProxyFileOptions): Promise<() => Promise<void>> {
  const notes = (await earlierFilesOf(options)).filter((file) => !file.endsWith('.view'));
  return async () => void (await Promise.allSettled(notes.map(writeNote)));
}

/** Warns of a port that an earlier default has left open, until the operator has typed an address. */
export function exposureOf(options: AddressOptions, urls: readonly string[]): string | null {
  const shared = urls.find((url) => url.startsWith('http:'));
  if (shared === undefined || options.listen !== null || !holdsCertificate(options)) return null;

  return `every user of this host can use the proxy’s certificate at ${shared}; set --listen-client-urls to a unix:// address, or to this one if that is intended`;
}

function choiceOf(options: AddressOptions): Choice {
  if (options.listen !== null) return 'typed';

  const isNoted = (choice: Choice): boolean => existsSync(noteOf(options, choice));
  if (isNoted('socket')) return 'socket';
  if (isNoted('loopback') || !holdsCertificate(options)) return 'loopback';

  // Releases up to 0.9 left only the view, and their default was loopback.
  return existsSync(savedViewPathOf(options)) && !isNoted('typed') ? 'loopback' : 'socket';
}

function noteOf(options: AddressOptions, choice: Choice): string {
  return savedViewPathOf(options).replace(/view$/, choice);
}
