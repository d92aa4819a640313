import { Command, type Option } from 'commander';
import * as z from 'zod';
import { COMMANDS } from '../../src/cli/commands.ts';
import { createApi } from '../../src/framework/api/api.ts';
import { createMetrics, SERIES } from '../../src/framework/view/metrics.ts';
import { METRIC_PREFIX } from '../../src/protocol/api/metric-series.ts';
import { debugOffersSchema } from '../../src/protocol/api/offer-report.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import type { OptionKind } from '../../src/protocol/options/option-kinds.ts';
import { OPTION_KEYS, optionSpec, variableOf } from '../../src/protocol/options/options.ts';
import { RETIRED } from '../../src/protocol/options/retired-options.ts';
import type { PrefixReport } from '../../src/protocol/orders.ts';
import { AS_OWNER, gateOf, NO_RECOVERIES } from '../framework/api/api-fixture.ts';
import { sampleArchive, sampleView } from '../framework/sample-view.ts';
import { silentLogger } from '../silent-logger.ts';

/*
 * Prints the interface that scripts, packages, API clients and dashboards can rely on, one guarantee per line: commands
 * and their options, scheduler option names, routes, JSON response fields and metrics.
 */

async function commands(): Promise<string[]> {
  const names = COMMANDS.flatMap(({ name, alias, load }) =>
    (alias === undefined ? [name] : [name, alias]).map((word) => ({ word, load })),
  );
  const all = names.map(async ({ word, load }) => {
    const command = new Command(word);
    (await load()).register(command);
    return commandLines(command, '');
  });
  return (await Promise.all(all)).flat();
}

function commandLines(command: Command, parent: string): string[] {
  const path = `${parent}${command.name()}`;
  const needsArgument = command.registeredArguments.some(({ required }) => required);
  const names = [command.name(), ...command.aliases()].map((name) => `command ${parent}${name}`);
  return [
    ...names,
    ...(needsArgument ? [] : [`command ${path}: needs no argument`]),
    ...command.registeredArguments.flatMap(({ argChoices }, at) =>
      (argChoices ?? ['any text']).map((value) => `command ${path}: argument ${at + 1} may be ${value}`),
    ),
    ...command.options.flatMap((option) => optionLines(path, option)),
    ...command.commands.flatMap((one) => commandLines(one, `${path} `)),
  ];
}

function optionLines(path: string, option: Option): string[] {
  const takes = option.required ? 'a value' : option.optional ? 'a value or none' : 'no value';
  const names = [option.long, option.short].filter((name) => name != null);
  return names.flatMap((name) => [
    `command ${path} ${name}: takes ${takes}`,
    ...(option.argChoices ?? []).map((value) => `command ${path} ${name}: may be ${value}`),
  ]);
}

/** Lists every name and alias of the scheduler options, and the allowed values of enum options. */
function schedulerOptions(): string[] {
  const kinds = { flag: 'flag', environment: 'variable', file: 'key' } as const;
  const known = OPTION_KEYS.flatMap((key) => {
    const { name, kind, aliases } = optionSpec(key);
    const choices = /^one of (.*)$/.exec(kind.accepts)?.[1]?.split(', ') ?? valuesOf(kind);
    return [
      `scheduler flag --${name}`,
      `scheduler key ${name}`,
      `scheduler variable ${variableOf(name)}`,
      ...aliases.map((alias) => `scheduler ${kinds[alias.in]} ${alias.name}: is --${name}`),
      ...choices.map((choice) => `scheduler flag --${name}: may be ${choice}`),
    ];
  });
  return [...known, ...RETIRED.map(({ in: kind, name }) => `scheduler ${kinds[kind]} ${name}: is accepted`)];
}

/** Returns `true` and `false` for a boolean option, and no values for any other kind of option. */
function valuesOf(kind: OptionKind<unknown>): readonly string[] {
  return kind.whenAlone === undefined ? [] : ['true', 'false'];
}

/** Lists the status code and JSON fields that each route returns for a healthy cluster, with and without a token. */
async function routes(): Promise<string[]> {
  const api = sampleApi();
  const loopback = { remoteAddress: '127.0.0.1' };
  const list = (await (await api.request('/', {}, loopback)).json()) as {
    readonly routes: readonly { readonly method: string; readonly path: string }[];
  };
  const requests = list.routes.flatMap((route) =>
    [{}, AS_OWNER.headers].map((headers) => ({ ...route, headers })),
  );
  const all = requests.map(async ({ method, path, headers }) => {
    const filled = path.replace(/:\w+/g, (parameter) => PARAMETERS[parameter] ?? 'unknown');
    const body = method === 'GET' ? {} : { body: BODIES[path] ?? '' };
    const response = await api.request(filled, { method, headers, ...body }, loopback);
    const isJson = response.headers.get('content-type')?.startsWith('application/json') === true;
    const found = isJson ? fieldsOf(await response.json()) : [];
    return [
      `${method} ${path}: answers ${response.status}`,
      ...found.map((field) => `${method} ${path}: has ${field}`),
    ];
  });
  return [...new Set((await Promise.all(all)).flat())];
}

function sampleApi(): ReturnType<typeof createApi> {
  const view = sampleView({ archive: sampleArchive(), plans: PLANS });
  return createApi({
    view: () => view,
    offers: () => ({ summaries: [], explanations: [] }),
    metrics: createMetrics(),
    submit: () => Promise.resolve({ outcome: 'done', message: 'done' }),
    measure: () => Promise.resolve({ slot: 'etcd-0', report: PREFIXES }),
    fulls: { ask: () => null, outcome: () => Promise.resolve(null) },
    liveness: () => ({ role: 'leader', leader: view.scheduler.url, terms: 1 }),
    ...NO_RECOVERIES,
    artifacts: [],
    gate: gateOf(null),
    logger: silentLogger,
  });
}

const PLANS: PublishedView['plans'] = ['deploy', 'recovery', 'update', 'decommission'].map((name) => ({
  name,
  status: 'COMPLETE',
  strategy: 'serial',
  phases: [
    {
      id: 'phase',
      name: 'etcd',
      status: 'COMPLETE',
      strategy: 'serial',
      steps: [{ id: 'step', name: 'etcd-0:[server]', status: 'COMPLETE', message: 'etcd-0' }],
    },
  ],
  errors: [],
}));
const PREFIXES: PrefixReport = {
  kind: 'measure-space',
  keys: 2,
  bytes: 30,
  complete: true,
  lastKey: null,
  prefixes: [{ prefix: '/registry/', keys: 2, bytes: 30 }],
};
const PARAMETERS: Readonly<Record<string, string>> = {
  ':plan': 'update',
  ':slot': 'etcd-0',
  ':name': 'client',
  ':alarm': 'NOSPACE',
};
const BODIES: Readonly<Record<string, string>> = {
  '/v1/uninstall': '{"destroyData": true}',
  '/v1/scale': '{"size": 5}',
  '/v1/backup': '{"reason": "before the upgrade"}',
};

/** Returns the path of every field in a JSON value, such as `members[].slot`. */
function fieldsOf(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return [...new Set(value.flatMap((item) => fieldsOf(item, `${path}[]`)))];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) => {
    const field = path === '' ? name : `${path}.${name}`;
    return [field, ...fieldsOf(inner, field)];
  });
}

/** Lists the fields that `--json` prints, including fields that are null in a healthy cluster. */
function fields(): string[] {
  const view = z.toJSONSchema(publishedViewSchema, { unrepresentable: 'any' });
  const offers = z.toJSONSchema(debugOffersSchema, { io: 'input', unrepresentable: 'any' });
  return [
    ...schemaFields(view).map((field) => `status --json: has ${field}`),
    ...schemaFields(offers).map((field) => `debug offers --json: has ${field}`),
  ];
}

interface JsonSchema {
  readonly properties?: Readonly<Record<string, unknown>>;
  readonly items?: unknown;
  readonly anyOf?: readonly unknown[];
}

function schemaFields(schema: unknown, path = ''): string[] {
  const { properties = {}, items, anyOf = [] } = schema as JsonSchema;
  const own = Object.entries(properties).flatMap(([name, inner]) => {
    const field = path === '' ? name : `${path}.${name}`;
    return [field, ...schemaFields(inner, field)];
  });
  const inItems = items === undefined ? [] : schemaFields(items, `${path}[]`);
  return [...own, ...inItems, ...anyOf.flatMap((variant) => schemaFields(variant, path))];
}

const metrics = (): string[] =>
  SERIES.flatMap(({ name, type, labels }) => [
    `metric ${METRIC_PREFIX}${name}: is a ${type}`,
    ...labels.map((label) => `metric ${METRIC_PREFIX}${name}: has label ${label}`),
  ]);

const parts = [await commands(), schedulerOptions(), await routes(), fields(), metrics()];
process.stdout.write(`${parts.flat().join('\n')}\n`);
