import path from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { MARATHON_FILE } from '../../protocol/marathon-file.ts';
import { isValues, type Values } from '../../protocol/options/directory-options.ts';
import { givenOptions } from '../../protocol/options/option-sources.ts';
import { FINGERPRINT_VARIABLE } from '../../protocol/options/package-app.ts';
import { type DeadHostCommands, findStalled } from '../../runtime/dcos/dead-hosts.ts';
import { appSchema, appsSchema, KEY_LABEL } from '../../runtime/http/marathon.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { inspectAgentKeys } from '../keys/start-keys.ts';
import { schedulerUrlOf } from '../setup/command-defaults.ts';
import { agentFolderOf, marathonAppOf, partOf } from '../setup/marathon.ts';
import { jsonText, type Setup, SetupError } from '../setup/setup.ts';
import { taskUrlOf, watchApp } from './app-watch.ts';
import { settingsOf } from './changes.ts';
import { classifyAppChange } from './classify-change.ts';
import { directScheduler } from './direct-scheduler.ts';
import { type FormerValues, inspectFallback, readFormerValues } from './former-values.ts';
import { inspectGenerated, readGenerated } from './generated-file.ts';
import { installedOptionsOf } from './installed-options.ts';
import { changesOf, definitionOf, withFieldsLabel } from './marathon-fields.ts';
import type { Platform, Step, Wanted, WayBack } from './platform.ts';
import { apply, writeStep } from './steps.ts';
import { tryMasterFromAfar } from './try-changes.ts';
import { findTwin } from './twin-app.ts';
import type { Waiter } from './waiting.ts';

const curlLineOf = (...words: readonly string[]): string => lineOf(['curl', '--netrc-optional', ...words]);

/** @param setup the directory without the options for one start */
export async function openMarathon(setup: Setup, address: string, waiter: Waiter): Promise<Platform> {
  const file = path.join(setup.directory, MARATHON_FILE);
  const id = path.posix.join('/', String(marathonAppOf(setup, await readGenerated(file))['id']));
  const base = address.replace(/\/+$/, '');
  const url = `${base}/v2/apps${id}`;
  const read = async (): Promise<Values | null> => {
    const answer = await request('GET', url);
    if (answer !== null && !isValues(answer['app'])) throw notMarathon(base);
    return answer;
  };
  const { ask, accepts, command } = directScheduler(setup, waiter.clock);
  const { look, restarting } = watchApp(
    {
      read: async () => appSchema.nullable().parse(await read())?.app ?? null,
      async ask(running) {
        const sighting = await ask(running.map(taskUrlOf));
        if (sighting.state !== 'silent' || !/ENOTFOUND|EAI_AGAIN/.test(sighting.why)) return sighting;
        // This machine may not know the agents' names. The master has the address that the scheduler advertises.
        const advertised = await schedulerUrlOf(setup.options, waiter.clock);
        return running.some(({ ports }) => advertised.endsWith(`:${ports[0]}`))
          ? await ask([advertised])
          : sighting;
      },
      findStalled: (tasks) => findStalled(tasks, null),
      deadHostCommands: async () => deadHostCommandsOf(url, await findMaster(base, setup)),
      logAdvice: (task) =>
        `The reason is in the file stderr of its sandbox. The Mesos master’s page lists it as ${task}.`,
      queueAdvice: `To see why, run: ${curlLineOf(`${hideCredentials(base)}/v2/queue`)}`,
      workedLately: (await readFormerValues(setup.directory, waiter.clock)) !== null,
    },
    waiter.clock,
  );
  const put = (app: Values): Step => requestStep('PUT', `${url}?force=true&partialUpdate=false`, app);
  const restart = restarting(requestStep('POST', `${url}/restart?force=true`, {}));
  const versionOf = (answer: Values | null): unknown => answer && partOf(answer, 'app')['version'];

  const inspect: Platform['inspect'] = async (wanted) => {
    const stored = await readGenerated(file);
    const app = withFieldsLabel(withIdentity({ ...marathonAppOf(wanted, stored), id }, wanted));
    // The operator may have added a variable that the scheduler refuses.
    givenOptions({ argv: [], environment: settingsOf(partOf(app, 'env')), file: null });

    const answer = await read();
    const old = answer && partOf(answer, 'app');
    const changes = old === null ? [] : changesOf(old, app);
    const isSame = old !== null && changes.length === 0;
    const generated = await inspectGenerated(file, {
      stored,
      lasting: marathonAppOf(setup, stored),
      installed: old && settingsOf(old),
    });
    const { twin, notes = [] } = old === null ? await findTwinAt(base, wanted) : {};
    const former = old && installedOptionsOf({ environment: settingsOf(old['env']) });
    const keys = await inspectAgentKeys(wanted, old && String(old['user'] ?? 'root'), null);

    // If Marathon finds the app unchanged after all, it keeps the version and restarts nothing.
    const replace: Step = {
      text: put(app).text,
      async run() {
        await put(app).run();
        if (old !== null && versionOf(await read()) === versionOf(answer)) await apply([restart], waiter);
      },
    };
    const takeBack = old === null ? requestStep('DELETE', `${url}?force=true`) : put(definitionOf(old));
    const wayBackTo = (saved: FormerValues): WayBack => ({
      changes: changesOf(saved.service, app).map(classifyAppChange),
      revert: [put(saved.service), writeStep(file, jsonText(saved.generated))],
    });
    const installedValues = old && { service: definitionOf(old), generated: stored };
    return {
      name: `the Marathon app ${id}`,
      installed: old && {
        fingerprint: settingsOf(old['labels'])[KEY_LABEL] ?? null,
        options: former,
      },
      twin,
      hasState: null,
      build: null,
      copyLines: keys.copyLines,
      agentFolder: agentFolderOf(wanted),
      absentLocations: [],
      changes: changes.map(classifyAppChange),
      outdated: [],
      problems: [
        ...problemsOf(app),
        ...(former === null ? [] : await tryMasterFromAfar(former, wanted.options, waiter)),
      ],
      notes: [...generated.notes, ...notes, ...keys.notes],
      prepare: keys.prepare,
      restart: isSame ? [restart] : [replace, ...generated.write],
      tidy: [...(isSame ? generated.write : []), ...keys.tidy],
      revert: [takeBack, ...generated.putBack],
      withdraw: [takeBack],
      fallback: await inspectFallback(setup.directory, installedValues, wayBackTo, waiter.clock),
    };
  };
  return { inspect, look, accepts, command };
}

/** Marathon knows which master leads, but names it with `http://` even if it needs TLS. */
async function findMaster(base: string, { options }: Setup): Promise<string> {
  const info = await request('GET', `${base}/v2/info`).catch(() => null);
  const leader = info && partOf(info, 'marathon_config')['mesos_leader_ui_url'];

  const secure = options.masterUrls.filter((one) => one.startsWith('https://'));
  const url = [...secure, String(leader), ...options.masterUrls].find((one) => /^https?:\/\//.test(one));
  return url?.replace(/\/+$/, '') ?? 'http://MASTER:5050';
}

function deadHostCommandsOf(appUrl: string, master: string): DeadHostCommands {
  const operatorCall = (type: string) => (agentId: string) => {
    const body = JSON.stringify({ type, [type.toLowerCase()]: { agent_id: { value: agentId } } });
    return curlLineOf(
      '-fsSL',
      '-H',
      'Content-Type: application/json',
      '-d',
      body,
      `${hideCredentials(master)}/api/v1`,
    );
  };
  return {
    deactivate: operatorCall('DEACTIVATE_AGENT'),
    reactivate: operatorCall('REACTIVATE_AGENT'),
    wipe: (task) => curlLineOf('-X', 'DELETE', `${hideCredentials(appUrl)}/tasks/${task}?wipe=true`),
  };
}

/** Returns `null` if there is no such app. */
export async function readMarathonApp(address: string, id: string): Promise<Values | null> {
  const answer = await request('GET', `${address.replace(/\/+$/, '')}/v2/apps${path.posix.join('/', id)}`);
  return answer && partOf(answer, 'app');
}

/** Any other server, such as a Mesos master, also says that it has no such app. Marathon always has the list. */
async function findTwinAt(base: string, { options }: Wanted): ReturnType<typeof findTwin> {
  const listing = request('GET', `${base}/v2/apps`);
  if ((await listing.catch(() => undefined)) === null) throw notMarathon(base);

  return await findTwin(options.frameworkName, async () => appsSchema.parse(await listing).apps);
}

function notMarathon(base: string): SetupError {
  return new SetupError('step-failed', `${hideCredentials(base)} is not Marathon: it has no /v2/apps`, {
    hint: 'Nothing was changed. Give --marathon the address of Marathon, whose usual port is 8080.',
  });
}

function withIdentity(app: Values, { fingerprint }: Wanted): Values {
  return {
    ...app,
    env: { ...partOf(app, 'env'), [FINGERPRINT_VARIABLE]: fingerprint ?? undefined },
    labels: { ...partOf(app, 'labels'), [KEY_LABEL]: fingerprint ?? undefined },
  };
}

function problemsOf({ instances }: Values): readonly string[] {
  if (Number(instances ?? 1) >= 1) return [];
  return [`instances in ${MARATHON_FILE} must be at least 1, or no scheduler would run`];
}

type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

function requestStep(method: Method, url: string, body?: Values): Step {
  return {
    text: `${method} ${hideCredentials(url)}`,
    run: async () => void (await request(method, url, body)),
  };
}

/** Uses curl, which knows the operator's login, CAs and proxy. Returns `null` if what is read does not exist. */
async function request(method: Method, url: string, body?: Values): Promise<Values | null> {
  const content = body === undefined ? [] : ['-H', 'Content-Type: application/json', '--data-binary', '@-'];
  // Older curls cannot both fail on a refusal and show its reason, so the status follows the answer.
  const words = [
    'curl',
    '-sS',
    '--netrc-optional',
    '--max-time',
    '60',
    '-w',
    '%{http_code}',
    '-X',
    method,
    ...content,
    url,
  ];
  const { stdout, failure } = await attempt(words, { input: JSON.stringify(body ?? {}) });
  const status = stdout.slice(-3);
  const text = stdout.slice(0, -3);
  const answer = jsonOf(text);
  if (failure === null && status.startsWith('2') && isValues(answer)) return answer;
  if (failure === null && status === '404' && method === 'GET') return null;
  const cause = failure ?? `status ${status}: ${responseExcerpt(text)}`;
  // A gateway may give up on a request that Marathon then carries out.
  if (method !== 'GET' && failure === null && status.startsWith('5')) {
    throw new SetupError(
      'step-failed',
      `Marathon has not confirmed ${method} ${hideCredentials(url)}: ${cause}`,
      {
        hint: 'The change may have been made all the same. Repeat your command, which checks that it works.',
      },
    );
  }
  throw new SetupError(
    'step-failed',
    `Marathon has not accepted ${method} ${hideCredentials(url)}: ${cause}`,
    {
      hint: 'Check --marathon, marathon.json, and your login in ~/.netrc. Then repeat your command.',
    },
  );
}
