import { connect } from 'node:net';

/** Sends bytes that no HTTP client would send. Returns everything that the server writes until it closes. */
export async function sendRaw(port: number, request: string): Promise<string> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  let answer = '';
  socket.on('data', (text: string) => {
    answer += text;
  });
  // A server that responds before it has read everything resets the connection.
  socket.on('error', () => undefined).write(request, 'latin1');
  await new Promise((resolve) => socket.on('close', resolve));
  return answer;
}
