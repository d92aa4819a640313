import { globSync } from 'node:fs';
import { basename, relative } from 'node:path';
import type { LocalCluster } from '../../../src/local/cluster/local-cluster.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { tasksOfMaster } from '../../e2e/etcd-on-mesos.ts';
import { agentNames, smallAgents } from '../../e2e/small-agents.ts';
import type { Server } from '../../follow/server.ts';
import { startMesos } from '../../mesos-under-test.ts';
import { withOpenChoices } from '../../open-choices.ts';
import { freePorts, until } from '../../wait.ts';
import { listAll, listMembers } from './etcdctl.ts';
import type { SeenCluster } from './sample.ts';
import { type Archiver, readView, WAIT_MS_MAX, type Workshop } from './workshop.ts';

interface View {
  readonly health: { readonly state: string; readonly healthyVoters: number };
  readonly endpoints: { readonly client: readonly string[] };
}

/** A cluster that a release runs on a local Mesos. */
export class SampleCluster implements Archiver {
  readonly #shop: Workshop;
  readonly #mesos: LocalCluster;
  readonly #port: number;
  readonly #args: readonly string[];
  #scheduler: Server | null = null;
  #proxy: { readonly server: Server; readonly url: string } | null = null;
  #memberUrl = '';

  private constructor(shop: Workshop, mesos: LocalCluster, port: number, args: readonly string[]) {
    this.#shop = shop;
    this.#mesos = mesos;
    this.#port = port;
    this.#args = args;
  }

  static async create(shop: Workshop, size: number, args: readonly string[]): Promise<SampleCluster> {
    const agents = smallAgents(agentNames(size));
    // The first release cannot parse the version that a later local Mesos reports.
    const own = shop.isSince('0.2') ? {} : { program: shop.program };
    const mesos = await startMesos({ directory: shop.path('mesos'), agents, ...own }, shop.env);
    shop.context.onTestFinished(mesos.close);

    const [port = 0] = await freePorts(1);
    const cluster = new SampleCluster(shop, mesos, port, [
      ...['--listen=127.0.0.1', '--hostname=127.0.0.1', `--port=${port}`, `--master=${mesos.masterAddress}`],
      ...[
        `--cluster-size=${size}`,
        '--cpus=0.1',
        '--mem=256',
        '--disk=1024',
        `--state-dir=${shop.path('state')}`,
      ],
      ...(shop.isSince('0.10') ? withOpenChoices(args) : args),
    ]);
    await cluster.start();
    return cluster;
  }

  get #apiUrl(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  readonly etcdUrl = (): string => this.#proxy?.url ?? this.#memberUrl;
  readonly archive: Archiver['archive'] = async () => (await this.view()).archive;
  readonly stop = async (): Promise<unknown> => await this.#scheduler?.stop('SIGTERM');

  async view<T = object>(): ReturnType<typeof readView<View & T>> {
    if (this.#scheduler === null) throw new Error('no scheduler has been started');
    return await readView(this.#scheduler, `${this.#apiUrl}/v1/view`, this.#shop.env['ETCD_MESOS_API_TOKEN']);
  }

  async start(...more: readonly string[]): Promise<void> {
    this.#scheduler = this.#shop.serve('scheduler', ...this.#args, ...more);
    await this.awaitHealthy();
  }

  async awaitHealthy(): Promise<void> {
    this.#memberUrl = await until('healthy members', WAIT_MS_MAX, async () => {
      const { health, endpoints } = await this.view();
      return (
        health.state === 'healthy' &&
        health.healthyVoters === this.#mesos.agents.length &&
        endpoints.client[0]
      );
    });
  }

  async command(...args: readonly string[]): Promise<string> {
    return await this.#shop.run(...args, `--scheduler=${this.#apiUrl}`);
  }

  /** Writes a configuration directory for the running scheduler. */
  async adopt(directory: string, ...more: readonly string[]): Promise<void> {
    const adopt = `--adopt=${this.#scheduler?.pid}`;
    await this.#shop.run('init', `--config=${directory}`, adopt, '--no-check', ...more);
  }

  /** Leaves only `etcd-1`, so that the names have a gap. A paused member is the first to go. */
  async shrinkWithGap(): Promise<void> {
    await this.command('pod', 'pause', 'etcd-0', '--wait');
    await this.command('scale', '1', '--wait');

    this.#memberUrl = await until('one member with one volume', WAIT_MS_MAX, async () => {
      const { endpoints } = await this.view();
      return this.#volumes().length === 1 && endpoints.client[0];
    });
  }

  /** From here on, clients go through the release's proxy. */
  async startProxy(...more: readonly string[]): Promise<void> {
    const [port, statusPort] = await freePorts(2);
    const url = `http://127.0.0.1:${port}`;
    const server = this.#shop.serve(
      ...['proxy', `--scheduler=${this.#apiUrl}`, `--data-dir=${this.#shop.path('proxy')}`],
      ...[`--listen-client-urls=${url}`, `--listen-metrics-urls=http://127.0.0.1:${statusPort}`, ...more],
    );
    this.#proxy = { server, url };

    await until('the proxy', WAIT_MS_MAX, async () => {
      server.assertRunning();
      return await listAll(url);
    });
  }

  async keepProxy(): Promise<void> {
    if (this.#proxy === null) return;

    await this.#proxy.server.stop('SIGTERM');
    this.#proxy = null;
    this.#shop.keep('proxy');
  }

  /** Keeps the supervisors' own files. etcd's data is large, and its format is etcd's. */
  keepVolumes(): void {
    for (const volume of this.#volumes()) {
      for (const file of globSync([`${volume}/*.json`, `${volume}/epoch-*/*.json`]))
        this.#shop.keep(`volumes/${basename(volume)}/${relative(volume, file)}`, file);
    }
  }

  async observe(): Promise<SeenCluster> {
    const transport = createHttpTransport();
    const all = await tasksOfMaster(this.#mesos, transport).finally(() => transport.close());
    const running = [...all].filter(([, { state }]) => state === 'TASK_RUNNING');

    return {
      ...(await listMembers(this.etcdUrl())),
      frameworkId: running[0]?.[1].frameworkId ?? '',
      tasks: running.map(([id]) => id),
      volumes: this.#volumes().map((volume) => basename(volume)),
    };
  }

  #volumes(): readonly string[] {
    return globSync(this.#shop.path('mesos/agents/*/volumes/roles/*/*'));
  }
}
