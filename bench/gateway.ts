import type { ChildProcess } from 'node:child_process';
import { freePorts } from '../test/wait.ts';
import { benchBinary } from './bench-etcd.ts';
import { startServer } from './scheduler-process.ts';
import { untilListening } from './timed-cluster.ts';

export interface Forwarder {
  readonly url: string;
  readonly child: ChildProcess;
}

/** Starts `etcd gateway`. It only forwards bytes, so its clients speak TLS if the members do. */
export async function startGateway(urls: readonly string[]): Promise<Forwarder> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [`--endpoints=${urls.join()}`, `--listen-addr=${address}`];
  const child = startServer([benchBinary().path, 'gateway', 'start', ...flags]);
  const url = `${new URL(urls[0] ?? '').protocol}//${address}`;
  await untilListening(url);
  return { url, child };
}
