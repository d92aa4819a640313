import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { posix } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'vitest';
import { rendererOf } from '../../scripts/package/render.ts';
import { defaultsOf, type JsonObject, merge } from '../../src/runtime/dcos/package-template.ts';
import type { DcosStandIn } from './dcos-stand-in.ts';

/*
 * Cosmos 0.6.3, and the commands of `dcos` that go to it or to Marathon. It reads the repository for each request. An
 * installed service keeps its package and its options in the labels of its app, and an update never changes that package.
 */

export interface PackagedApp {
  readonly id: string;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface CosmosWorld<A> {
  /** The path of repo.json. */
  readonly repository: string;
  /** Throws if Marathon refuses the app. */
  put(app: A): void;
  restart(id: string): void;
  remove(id: string): Promise<void>;
  /** Marathon's answer to a GET, or `null` for a 404. */
  answer(path: string): object | null;
}

export interface Cosmos {
  readonly url: string;
  readonly commands: Pick<DcosStandIn, 'install' | 'describe' | 'apps' | 'restart' | 'remove'>;
}

interface Definition {
  readonly name: string;
  readonly version: string;
  readonly config: JsonObject;
  readonly resource: object;
  readonly marathon: { readonly v2AppMustacheTemplate: string };
}

const [DEFINITION, OPTIONS] = ['DCOS_PACKAGE_DEFINITION', 'DCOS_PACKAGE_OPTIONS'];
const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64');
const decode = (label: string): string => Buffer.from(label, 'base64').toString();

export async function startCosmos<A extends PackagedApp>(
  context: TestContext,
  world: CosmosWorld<A>,
): Promise<Cosmos> {
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://cosmos');
    const route = async (): Promise<unknown> => {
      const body = await text(request);
      if (pathname === '/cli')
        return await runCommand(world, searchParams.get('line')?.split(' ') ?? [], body);
      return serveService(world, pathname, JSON.parse(body));
    };
    route().then(
      (answer) => response.end(JSON.stringify(answer)),
      ({ name: type, message }: Error) => response.writeHead(400).end(JSON.stringify({ type, message })),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void server.close().closeAllConnections());

  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const send = `ask_cosmos ${url}/cli`;
  return { url, commands: { install: send, describe: send, apps: send, restart: send, remove: send } };
}

/** @param input the options file, or the command's stdin */
async function runCommand<A extends PackagedApp>(
  world: CosmosWorld<A>,
  words: readonly string[],
  input: string,
): Promise<unknown> {
  const given: JsonObject = JSON.parse(input || '{}');
  const [group, verb, name = '', id = ''] = words.filter((word) => !word.startsWith('-'));
  if (group === 'package') {
    const version = /--package-version=(\S+)/.exec(words.join(' '))?.[1];
    const definition = published(world.repository, name, version);
    if (verb === 'install') return world.put(appOf(definition, given));
    return words.includes('--config') ? definition.config : appOf(definition, given);
  }

  if (name === 'list') return Object(world.answer('/v2/apps')).apps;
  const app = installed(world, id);
  if (name === 'update') return world.put(given as unknown as A);
  if (name === 'restart') return world.restart(id);
  return name === 'remove' ? await world.remove(id) : asShownByCli(app);
}

/** The CLI passes an app through the types of an older client library, which lack these fields and add one. */
function asShownByCli(app: PackagedApp): object {
  const unknown = ['linuxInfo', 'pullConfig', 'check'];
  const known = JSON.stringify(app, (key, value) => (unknown.includes(key) ? undefined : value));
  return { ...JSON.parse(known), ports: null };
}

interface ServiceRequest {
  readonly appId: string;
  readonly options?: JsonObject;
  readonly replace?: boolean;
}

function serveService<A extends PackagedApp>(
  world: CosmosWorld<A>,
  path: string,
  request: ServiceRequest,
): object {
  const { labels = {} } = installed(world, request.appId);
  const definition: Definition = JSON.parse(decode(labels[DEFINITION] ?? ''));
  const stored: JsonObject = JSON.parse(decode(labels[OPTIONS] ?? ''));

  if (path === '/cosmos/service/update') {
    world.put(appOf(definition, merge(request.replace === true ? {} : stored, request.options ?? {})));
    return { marathonDeploymentId: 'a-deployment' };
  }
  const resolvedOptions = merge(defaultsOf(definition.config), stored);
  return { package: definition, upgradesTo: [], downgradesTo: [], resolvedOptions };
}

function installed({ answer }: Pick<CosmosWorld<never>, 'answer'>, id: string): PackagedApp {
  const found = answer(`/v2/apps${posix.join('/', id)}`) as { readonly app: PackagedApp } | null;
  if (found !== null) return found.app;

  const error = new Error(`Unable to locate service with marathon appId: ${id}`);
  throw Object.assign(error, { name: 'MarathonAppNotFound' });
}

function published(repository: string, name: string, version: string | undefined): Definition {
  const packages: readonly Definition[] = JSON.parse(readFileSync(repository, 'utf8')).packages;
  const found = packages.find((one) => one.name === name && one.version === (version ?? one.version));
  if (found === undefined) throw new Error(`Version [${version}] of package [${name}] not found`);
  return found;
}

function appOf<A extends PackagedApp>(definition: Definition, options: JsonObject): A {
  const { config, marathon, resource } = definition;
  const app = rendererOf(config, decode(marathon.v2AppMustacheTemplate))(options, resource) as A;
  return { ...app, labels: { ...app.labels, [DEFINITION]: encode(definition), [OPTIONS]: encode(options) } };
}
