import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Etcd3, type IStatusResponse } from 'etcd3';
import { expect, type TestContext } from 'vitest';
import { restoreProgram } from '../real-etcd/binaries.ts';
import { freePorts, until } from '../wait.ts';
import { type EtcdSetUp, type Flags, toArguments } from './kubeadm.ts';
import { type Server, startServer, WAIT_MS_MAX } from './server.ts';

const CALL_MS_MAX = 20_000;
const run = promisify(execFile);

/** A real etcd with kubeadm's flags. The tests reach it with etcd's tools and the library etcd3, never with our code. */
export class Member {
  readonly name: string;
  readonly peerUrl: string;
  readonly metricsUrl: string;
  /** A change takes effect at the next start. */
  url: string;
  readonly #context: TestContext;
  readonly #setUp: EtcdSetUp;
  readonly #dataDirectory: string;
  #server: Server | null = null;
  #client: Etcd3 | null = null;

  static async create(context: TestContext, setUp: EtcdSetUp): Promise<Member> {
    return new Member(context, setUp, await freePorts(3));
  }

  private constructor(context: TestContext, setUp: EtcdSetUp, [client, peer, metrics]: readonly number[]) {
    this.#context = context;
    this.#setUp = setUp;
    this.#dataDirectory = mkdtempSync(join(setUp.directory, 'member-'));
    this.name = basename(this.#dataDirectory);
    this.url = `https://127.0.0.1:${client}`;
    this.peerUrl = `https://127.0.0.1:${peer}`;
    this.metricsUrl = `http://127.0.0.1:${metrics}`;
    context.onTestFinished(() => this.#disconnect());
  }

  get isRunning(): boolean {
    return this.#server !== null;
  }

  get client(): Etcd3 {
    const { cacert, cert, key } = this.#setUp.client;
    this.#client ??= new Etcd3({
      hosts: this.url,
      credentials: {
        rootCertificate: readFileSync(cacert),
        certChain: readFileSync(cert),
        privateKey: readFileSync(key),
      },
      grpcOptions: { 'grpc.ssl_target_name_override': 'localhost', 'grpc.max_receive_message_length': -1 },
      defaultCallOptions: () => ({ deadline: Date.now() + CALL_MS_MAX }),
    });
    return this.#client;
  }

  /** Starts the process, and waits for nothing. */
  launch(more: Flags = {}): Server {
    const flags = {
      ...this.#setUp.flags,
      ...this.identity,
      'listen-client-urls': this.url,
      'advertise-client-urls': this.url,
      'listen-peer-urls': this.peerUrl,
      'listen-metrics-urls': this.metricsUrl,
      ...more,
    };
    return startServer(this.#context, [this.#setUp.binary.path, ...toArguments(flags)], {});
  }

  /** Resolves once the member answers a linearizable read. */
  async start(more: Flags = {}): Promise<void> {
    const server = this.launch(more);

    await until(`${this.name} to serve`, WAIT_MS_MAX, async () => {
      server.assertRunning();
      return (await fetch(`${this.metricsUrl}/health`, { signal: AbortSignal.timeout(CALL_MS_MAX) })).ok;
    });
    this.#server = server;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): Promise<void> {
    const server = this.#server;
    this.#server = null;
    this.#disconnect();
    await server?.stop(signal);
  }

  /** Its connections stay open, as those of a host that has lost its power. Returns the function that thaws it. */
  freeze(): () => void {
    const server = this.#server ?? expect.unreachable(`${this.name} does not run`);
    this.#server = null;
    server.signal('SIGSTOP');

    return () => {
      server.signal('SIGCONT');
      this.#server = server;
    };
  }

  async status(): Promise<IStatusResponse> {
    return await this.client.maintenance.status();
  }

  async etcdctl(...words: readonly string[]): Promise<string> {
    const { binary, client } = this.#setUp;
    const flags = toArguments({
      endpoints: this.url,
      ...client,
      'dial-timeout': '20s',
      'command-timeout': '20s',
    });
    const { stdout } = await run(join(dirname(binary.path), 'etcdctl'), [...flags, ...words]);
    return stdout;
  }

  deleteData(): void {
    rmSync(this.#dataDirectory, { recursive: true });
  }

  /** Replaces the data by `etcdutl snapshot restore`. */
  async restore(snapshot: string, more: Flags = {}): Promise<void> {
    const program = restoreProgram(this.#setUp.binary) ?? expect.unreachable('etcdutl is not beside etcd');
    this.deleteData();
    await run(program, ['snapshot', 'restore', snapshot, ...toArguments({ ...this.identity, ...more })]);
  }

  /** The flags that a restore and a start share. */
  get identity(): Flags {
    return {
      name: this.name,
      'data-dir': this.#dataDirectory,
      'initial-advertise-peer-urls': this.peerUrl,
      ...initialCluster([this]),
    };
  }

  #disconnect(): void {
    this.#client?.close();
    this.#client = null;
  }
}

export function initialCluster(members: readonly Member[]): Flags {
  return { 'initial-cluster': members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join() };
}
