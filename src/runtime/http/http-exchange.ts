import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { PassThrough, pipeline, type Readable } from 'node:stream';

/** The timeout for opening a connection, including the TLS handshake. */
const CONNECT_TIMEOUT_MS = 5000;

export type RequestBody = string | AsyncIterable<Uint8Array> | null;

/**
 * Sends a request, and resolves when the response's headers arrive. Rejects with raw Node.js errors. `signal` also
 * aborts the download of the response's body, if that is still in progress.
 */
export function exchange(
  request: ClientRequest,
  body: RequestBody,
  signal: AbortSignal,
): Promise<{ readonly head: IncomingMessage; readonly body: Readable }> {
  return new Promise((resolve, reject) => {
    // Buffer the response, so that a short body frees the connection even if the caller never reads it.
    const received = new PassThrough();
    let head: IncomingMessage | null = null;
    const fail = (error: Error): void => {
      reject(error);
      received.destroy(error);
    };
    const abort = (): void => fail(new Error('the request was aborted', { cause: signal.reason }));
    signal.addEventListener('abort', abort, { once: true });
    // Avoid an unhandled `error` event. The caller still gets the error when it reads the body.
    received.on('error', () => undefined);
    received.once('close', () => {
      if (head?.readableEnded !== true || !request.writableEnded) request.destroy();
    });
    // Ignore errors after a complete response, because a server may reset the connection at that point.
    const failUnlessAnswered = (error: Error): void => {
      if (head?.complete !== true) fail(error);
    };
    request.on('error', failUnlessAnswered);
    request.once('close', () => {
      signal.removeEventListener('abort', abort);
      if (head === null) fail(new Error('the server closed the connection'));
    });
    request.once('response', (response) => {
      head = response;
      response.on('error', () => fail(new Error('the server closed the connection')));
      resolve({ head, body: response.pipe(received) });
    });
    // Send only once connected. Otherwise a failed TLS handshake would be reported as a generic write error.
    request.once('socket', (socket) =>
      whenConnected(socket, () => {
        if (!signal.aborted) send(request, body, failUnlessAnswered);
      }),
    );
  });
}

function whenConnected(socket: Socket, onConnected: () => void): void {
  const isShakingHands = 'secureConnecting' in socket && socket.secureConnecting === true;
  if (!socket.connecting && !isShakingHands) {
    onConnected();
    return;
  }
  const timer = setTimeout(() => {
    const error = new Error(
      socket.connecting
        ? `timed out after ${CONNECT_TIMEOUT_MS} ms`
        : `the port accepts connections, but did not answer the TLS handshake within ${CONNECT_TIMEOUT_MS / 1000} s, so its program hangs or is another one`,
    );
    socket.destroy(Object.assign(error, { code: 'ETIMEDOUT' }));
  }, CONNECT_TIMEOUT_MS);
  socket.once('close', () => clearTimeout(timer));
  socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => {
    clearTimeout(timer);
    onConnected();
  });
}

function send(request: ClientRequest, body: RequestBody, fail: (error: Error) => void): void {
  if (body === null) request.end();
  else if (typeof body === 'string') request.end(Buffer.from(body));
  else pipeline(body, request, (error) => error && fail(error));
}
