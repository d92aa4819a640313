import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import type { TestContext } from 'vitest';

/** Linux drops the packets for a listener whose queue is full. This one accepts nothing, and its queue holds two. */
export async function silentPort(context: TestContext): Promise<number> {
  const program = `require('net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, function () {
    require('fs').writeSync(1, String(this.address().port));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 180_000);
    process.exit();
  })`;
  const child = spawn(process.execPath, ['-e', program]);
  context.onTestFinished(() => void child.kill('SIGKILL'));
  const port = Number(await once(child.stdout, 'data'));
  const fill = () =>
    once(
      connect(port, '127.0.0.1').on('error', () => undefined),
      'connect',
    );
  await Promise.all([fill(), fill()]);
  return port;
}
