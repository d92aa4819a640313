import * as z from 'zod';
import type { Call, FrameworkInfo } from '../../../mesos/wire.ts';
import { UNSUPPORTED_CALLS, UNSUPPORTED_OPERATIONS } from '../state/unsupported.ts';
import { BODIES, value } from './call-schemas.ts';

export interface SubscribeCall {
  readonly type: 'SUBSCRIBE';
  readonly subscribe: {
    readonly framework_info: FrameworkInfo;
    readonly suppressed_roles: readonly string[];
  };
}

export type ParsedCall =
  | { readonly kind: 'subscribe'; readonly call: SubscribeCall }
  | { readonly kind: 'call'; readonly frameworkId: string; readonly call: Call }
  /** The master responds with HTTP 400 and this message. */
  | { readonly kind: 'invalid'; readonly message: string }
  /** A valid call that the local Mesos does not implement. The master responds with HTTP 501. */
  | { readonly kind: 'unsupported'; readonly what: string };

const envelopeSchema = z.looseObject({ type: z.string().optional(), framework_id: value.optional() });
const operationTypesSchema = z.looseObject({
  accept: z.looseObject({ operations: z.array(z.looseObject({ type: z.string() })) }),
});

/**
 * Parses a scheduler call from a request body. Error messages use Mesos's wording.
 * @param principal the authenticated principal, or `null` if authentication is disabled
 */
export function parseSchedulerCall(json: unknown, principal: string | null): ParsedCall {
  const envelope = envelopeSchema.safeParse(json);
  if (!envelope.success) return unconvertible(envelope.error);
  const { type } = envelope.data;
  const frameworkId = envelope.data.framework_id?.value;
  if (type === undefined || !(Object.hasOwn(BODIES, type) || UNSUPPORTED_CALLS.has(type)))
    return missing('type');
  if (type === 'SUBSCRIBE') return parseSubscribe(envelope.data, frameworkId, principal);
  if (frameworkId === undefined) return missing('framework_id');
  if (UNSUPPORTED_CALLS.has(type)) return { kind: 'unsupported', what: `the call ${type}` };
  const operationType = unsupportedOperation(envelope.data);
  if (operationType !== null) return { kind: 'unsupported', what: `the operation ${operationType}` };
  return parseBody(type as keyof typeof BODIES, envelope.data, frameworkId);
}

function parseBody(
  type: keyof typeof BODIES,
  json: Record<string, unknown>,
  frameworkId: string,
): ParsedCall {
  const body = BODIES[type];
  if (body === null) return { kind: 'call', frameworkId, call: { type } as Call };
  if (json[body.field] === undefined) {
    return 'optional' in body ? { kind: 'call', frameworkId, call: { type } as Call } : missing(body.field);
  }
  const parsed = body.schema.safeParse(json[body.field]);
  if (!parsed.success) return unconvertible(parsed.error, body.field);
  const call = { type, [body.field]: parsed.data } as unknown as Call;
  const uuid = 'uuid' in parsed.data ? String(parsed.data.uuid) : null;
  if (uuid !== null && !isUuid(uuid)) return invalid('Not a valid UUID');
  if (call.type === 'ACKNOWLEDGE_OPERATION_STATUS' && !('agent_id' in parsed.data))
    return missing('agent_id');
  return { kind: 'call', frameworkId, call };
}

function parseSubscribe(
  json: Record<string, unknown>,
  frameworkId: string | undefined,
  principal: string | null,
): ParsedCall {
  if (json['subscribe'] === undefined) return missing('subscribe');
  const parsed = BODIES.SUBSCRIBE.schema.safeParse(json['subscribe']);
  if (!parsed.success) return unconvertible(parsed.error, 'subscribe');
  if ((parsed.data.framework_info.id?.value ?? '') !== (frameworkId ?? '')) {
    return invalid("'framework_id' differs from 'subscribe.framework_info.id'");
  }
  const { framework_info: info } = parsed.data;
  if (principal !== null && principal !== (info.principal ?? principal)) {
    return invalid(differingPrincipal(principal, info.principal ?? ''));
  }
  const subscribe = { ...parsed.data, framework_info: principal === null ? info : { ...info, principal } };
  return { kind: 'subscribe', call: { type: 'SUBSCRIBE', subscribe } as unknown as SubscribeCall };
}

/** Returns Mesos's error message for a framework whose principal differs from the authenticated principal. */
export function differingPrincipal(authenticated: string, named: string): string {
  return (
    `Authenticated principal '${authenticated}' does not match principal '${named}' set in ` +
    '`FrameworkInfo`'
  );
}

function unsupportedOperation(json: Record<string, unknown>): string | null {
  const accept = operationTypesSchema.safeParse(json);
  if (!accept.success) return null;
  return accept.data.accept.operations.find(({ type }) => UNSUPPORTED_OPERATIONS.has(type))?.type ?? null;
}

/** Whether `text` is a base64-encoded UUID with a valid version number, as Mesos requires. */
function isUuid(text: string): boolean {
  if (!/^[A-Za-z0-9+/]{22}==$/.test(text)) return false;
  const version = (atob(text).charCodeAt(6) >> 4) & 0xf;
  return version >= 1 && version <= 5;
}

function missing(field: string): ParsedCall {
  return invalid(`Expecting '${field}' to be present`);
}

function invalid(problem: string): ParsedCall {
  return { kind: 'invalid', message: `Failed to validate scheduler::Call: ${problem}` };
}

function unconvertible(error: z.ZodError, field = ''): ParsedCall {
  const [issue] = error.issues;
  const path = [field, ...(issue?.path ?? [])].filter((part) => part !== '').join('.');
  return {
    kind: 'invalid',
    message: `Failed to convert JSON into Call protobuf: ${path === '' ? '' : `${path}: `}${issue?.message ?? ''}`,
  };
}
