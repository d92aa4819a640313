import { expect, test } from 'vitest';
import { runCli } from './run-cli.ts';

// Loopback cannot delay a handshake, so this asks Node.js inside the program.
test('an address of a distant server gets time for a repeated SYN, before the next is tried', async () => {
  const script = `import net from 'node:net';
    process.on('exit', () => console.error(net.getDefaultAutoSelectFamilyAttemptTimeout()));`;
  const environment = {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(script).replaceAll("'", '%27')}`,
  };

  const { stderr } = await runCli(['--version'], environment);

  expect(Number(stderr)).toBeGreaterThanOrEqual(2000);
});
