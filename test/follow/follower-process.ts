import { expect, type TestContext } from 'vitest';
import { type FollowerView, followerViewSchema } from '../../src/protocol/api/follower-view.ts';
import { PROGRAM } from '../built-program.ts';
import { withPlainArchive } from '../open-choices.ts';
import { until } from '../wait.ts';
import { type Flags, toArguments } from './kubeadm.ts';
import { type Server, startServer, WAIT_MS_MAX } from './server.ts';

const ANSWER_MS_MAX = 20_000;

/** `backup follow` of the built program. Each start has the same options and the same state directory. */
export class FollowerProcess {
  readonly url: string;
  readonly #launch: () => Server;
  #server: Server;

  constructor(context: TestContext, flags: Flags & { readonly port: string }, env: NodeJS.ProcessEnv) {
    const command = [
      process.execPath,
      PROGRAM,
      'backup',
      'follow',
      ...withPlainArchive(toArguments(flags), env),
    ];
    this.url = `http://127.0.0.1:${flags.port}`;
    this.#launch = () => startServer(context, command, env);
    this.#server = this.#launch();
    context.onTestFailed(() =>
      console.log(`${context.task.name}, at ${this.url}:\n${this.#server.output()}`),
    );
  }

  start(): void {
    this.#server = this.#launch();
  }

  output(): string {
    return this.#server.output();
  }

  async stop(): Promise<void> {
    expect(await this.#server.stop('SIGTERM')).toBe(0);
  }

  async kill(): Promise<void> {
    this.#server.assertRunning();
    await this.#server.stop('SIGKILL');
  }

  signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.#server.signal(name);
  }

  async awaitView(what: string, isReached: (view: FollowerView) => boolean): Promise<FollowerView> {
    return await until(what, WAIT_MS_MAX, async () => {
      const view = followerViewSchema.parse(await (await this.#get('/v1/follower')).json());
      if (!isReached(view)) throw new Error(JSON.stringify(view));
      return view;
    });
  }

  async awaitRole(wanted: FollowerView['role']): Promise<void> {
    await this.awaitView(`the role ${wanted}`, ({ role }) => role === wanted);
  }

  async awaitArchived(revision: number, wantedEpoch = 1): Promise<FollowerView> {
    return await this.awaitView(`revision ${revision} in epoch ${wantedEpoch}`, ({ epoch, archive }) => {
      const hasFull = archive.lastFull !== null && archive.fullWanted === null;
      return epoch === wantedEpoch && hasFull && Number(archive.archivedRevision) >= revision;
    });
  }

  async awaitHealth(status: 200 | 503): Promise<void> {
    await until(`the health route to answer ${status}`, WAIT_MS_MAX, async () => {
      const response = await this.#get('/v1/health');
      expect(response.status, await response.text()).toBe(status);
      return true;
    });
  }

  async #get(path: string): Promise<Response> {
    this.#server.assertRunning();
    return await fetch(this.url + path, { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
  }
}
