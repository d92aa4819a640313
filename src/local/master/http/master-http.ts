import { principalOf, type Realm } from '../access/authentication.ts';
import { type AcceptedCall, changeFramework, handleCall } from '../frameworks/calls.ts';
import { subscribe } from '../frameworks/frameworks.ts';
import { differingPrincipal, type ParsedCall, parseSchedulerCall } from '../frameworks/parse-call.ts';
import type { MasterInput } from '../state/master-io.ts';
import type { Framework, Master } from '../state/master-state.ts';
import { MESOS_BUILD } from '../state/mesos-build.ts';
import { answerOperator, isView } from './operator-calls.ts';
import { showFlags, showRegistry, showRoles, showSlaves, showState, showTasks } from './state-endpoints.ts';

type Request = Extract<MasterInput, { kind: 'request' }>;

/** Not the master serves this, so a standby does not redirect. */
const REGISTRY = '/registrar(1)/registry';

interface Reply {
  readonly status: number;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}
/** Indicates that the response is a long-lived stream. */
type Streaming = 'streaming';

const JSON_TYPE = 'application/json';
const PROTOBUF_TYPE = 'application/x-protobuf';
const TEXT_TYPE = 'text/plain; charset=utf-8';

export function answerRequest(master: Master, request: Request): void {
  const reply = route(master, request);
  if (reply === 'streaming') return;
  master.outputs.push({ kind: 'respond', exchange: request.exchange, ...reply });
}

function route(master: Master, request: Request): Reply | Streaming {
  const [path = '', query] = request.path.split('?');
  const endpoint = path.startsWith('/master/') ? path.slice('/master'.length) : path;
  const realm = REALMS.get(endpoint) ?? null;
  const sender = principalOf(master.config.authentication, realm, request.headers['authorization']);
  if (sender === 'refused') return unauthorized(realm);
  const { principal } = sender;
  if (master.leadership.kind === 'standby' && realm !== null && endpoint !== REGISTRY)
    return redirect(master, request);
  switch (endpoint) {
    case '/redirect':
      return redirect(master, request);
    case '/api/v1/scheduler':
      return withJson(request, (body) => answerScheduler(master, request, body, principal));
    case '/api/v1':
      return withJson(request, (body) => answerOperatorCall(master, request, body, principal));
    case '/state':
      return json(showState(master, principal));
    case '/slaves':
      return json(showSlaves(master));
    case '/tasks':
      return json(showTasks(master, principal, new URLSearchParams(query).get('task_id')));
    case REGISTRY:
      return json(showRegistry(master));
    case '/roles':
      return json(showRoles(master));
    case '/flags':
      if (!master.config.authorize('view_flags', principal, null)) return text(403, '403 Forbidden.');
      return json({ flags: showFlags(master.config) });
    case '/version':
      return json(MESOS_BUILD);
    case '/health':
      return done(200);
    default:
      return text(404, '404 Not Found.');
  }
}

/** The authentication realm of each protected endpoint. A standby master redirects these requests to the leader. */
const REALMS: ReadonlyMap<string, Realm> = new Map([
  ['/api/v1/scheduler', 'scheduler'],
  ['/api/v1', 'readwrite'],
  ['/state', 'readonly'],
  ['/slaves', 'readonly'],
  ['/tasks', 'readonly'],
  [REGISTRY, 'readonly'],
  ['/roles', 'readonly'],
  ['/flags', 'readonly'],
]);

function unauthorized(realm: Realm | null): Reply {
  const reply = text(401, '401 Unauthorized.');
  const challenge = `Basic realm="mesos-master-${realm}"`;
  return { ...reply, headers: { 'www-authenticate': challenge, ...reply.headers } };
}

function redirect({ leadership, config }: Master, { path }: Request): Reply {
  const leader = leadership.kind === 'leading' ? config : leadership.leader;
  if (leader === null) return text(503, 'No leader elected');
  const base = `//${leader.hostname}:${leader.port}`;
  const target = path.startsWith('/master/') ? path : `/master${path}`;
  const location = target === '/master/redirect' ? base : `${base}${target}`;
  return { status: 307, headers: { location }, body: '' };
}

/** Handles a scheduler call. The checks run in the same order as in Mesos, and give the same error messages. */
function answerScheduler(
  master: Master,
  request: Request,
  body: unknown,
  principal: string | null,
): Reply | Streaming {
  const parsed = parseSchedulerCall(body, principal);
  if (parsed.kind === 'invalid') return text(400, parsed.message);
  if (parsed.kind === 'unsupported') return unsupported(parsed.what);
  if (parsed.kind === 'subscribe') return answerSubscribe(master, request, parsed);
  const framework = master.frameworks.get(parsed.frameworkId);
  if (framework === undefined) return text(400, 'Framework cannot be found');
  if (principal !== null && principal !== framework.info.principal) {
    return text(400, differingPrincipal(principal, framework.info.principal ?? ''));
  }
  return streamProblem(request, framework) ?? answerCall(master, framework, parsed.call);
}

function answerSubscribe(
  master: Master,
  { headers, exchange }: Request,
  { call }: Extract<ParsedCall, { kind: 'subscribe' }>,
): Reply | Streaming {
  if (!acceptsJson(headers['accept'])) {
    return text(406, `Expecting 'Accept' to allow '${PROTOBUF_TYPE}' or '${JSON_TYPE}'`);
  }
  if (headers['mesos-stream-id'] !== undefined) {
    return text(400, "Subscribe calls should not include the 'Mesos-Stream-Id' header");
  }
  subscribe(master, exchange, call);
  return 'streaming';
}

/** Only the currently subscribed scheduler may send calls. */
function streamProblem({ headers }: Request, framework: Framework): Reply | null {
  const streamId = headers['mesos-stream-id'];
  if (framework.stream === null) return text(403, 'Framework is not subscribed');
  if (streamId === undefined) {
    return text(400, "All non-subscribe calls should include the 'Mesos-Stream-Id' header");
  }
  if (streamId === framework.stream.streamId) return null;
  return text(
    400,
    `The stream ID '${streamId}' included in this request didn't match the stream ID currently ` +
      `associated with framework ID ${framework.id}`,
  );
}

function answerCall(
  master: Master,
  framework: Framework,
  call: Extract<ParsedCall, { kind: 'call' }>['call'],
): Reply {
  if (call.type === 'UPDATE_FRAMEWORK') {
    const problem = changeFramework(master, framework, call.update_framework);
    return problem === null ? done(200) : text(problem.status, problem.message);
  }
  handleCall(master, framework, call as AcceptedCall);
  return done(202);
}

function answerOperatorCall(
  master: Master,
  request: Request,
  call: unknown,
  principal: string | null,
): Reply {
  const realm = isView(call) ? null : 'changes';
  const sender = principalOf(master.config.authentication, realm, request.headers['authorization']);
  if (sender === 'refused') return unauthorized(realm);

  const reply = answerOperator(master, call, sender.principal ?? principal);
  switch (reply.kind) {
    case 'json':
      return json(reply.body);
    case 'done':
      return done(200);
    case 'rejected':
      return text(reply.status, reply.message);
    case 'unsupported':
      return unsupported(reply.what);
  }
}

/** Parses the body of a POST request as JSON and passes the result to `next`. */
function withJson(
  { method, headers, body }: Request,
  next: (body: unknown) => Reply | Streaming,
): Reply | Streaming {
  if (method !== 'POST') {
    const problem = `405 Method Not Allowed. Expecting one of { 'POST' }, but received '${method}'.`;
    return { status: 405, headers: { allow: 'POST', 'content-type': TEXT_TYPE }, body: problem };
  }
  const contentType = headers['content-type'];
  if (contentType === undefined) return text(400, "Expecting 'Content-Type' to be present");
  if (contentType === PROTOBUF_TYPE) return unsupported(PROTOBUF_TYPE);
  if (contentType !== JSON_TYPE) {
    return text(415, `Expecting 'Content-Type' of ${JSON_TYPE} or ${PROTOBUF_TYPE}`);
  }
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch (error) {
    const where = syntaxErrorOf(body, error instanceof Error ? error.message : '');
    return text(400, `Failed to parse body into JSON: ${where}`);
  }
  return next(value);
}

/**
 * Formats a JSON syntax error as Mesos does, with the line number and the text from the invalid character onwards. Uses
 * the end of the body if `JSON.parse` did not report a position.
 */
function syntaxErrorOf(body: string, problem: string): string {
  const position = Number(/at position (\d+)/.exec(problem)?.[1] ?? body.length);
  const line = body.slice(0, position).split('\n').length;
  const [rest = ''] = body.slice(position).split('\n', 1);
  return `syntax error at line ${line} near: ${rest}`;
}

function acceptsJson(accept = '*/*'): boolean {
  return accept
    .split(',')
    .some((range) => [JSON_TYPE, 'application/*', '*/*'].includes(range.split(';', 1)[0]?.trim() ?? ''));
}

function done(status: 200 | 202): Reply {
  return { status, headers: {}, body: '' };
}

function text(status: number, body: string): Reply {
  return { status, headers: { 'content-type': TEXT_TYPE }, body };
}

function json(body: unknown): Reply {
  return { status: 200, headers: { 'content-type': JSON_TYPE }, body: JSON.stringify(body) };
}

/** Unsupported features are rejected explicitly instead of being silently ignored. */
function unsupported(what: string): Reply {
  return text(501, `501 Not Implemented. The local Mesos does not support ${what}.`);
}
