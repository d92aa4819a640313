import type { ArchiveStore, GrowingObjects } from '../../src/backup/store/store-port.ts';
import type { HttpTransport, StateStore } from '../../src/base/ports.ts';
import type { Members } from '../../src/protocol/members-port.ts';
import { orderSchema } from '../../src/protocol/orders.ts';

/**
 * Specifies the call at which a scheduler process is killed. Any call with an external effect can be chosen. The
 * process dies before the call is made (`before`), while the request is in transit (`sent`), or after the call took
 * effect but before the response arrives (`after`). With `held`, the process is instead paused just before the call,
 * and makes the call once it is resumed.
 */
export interface CrashPlan {
  /** One of {@link CrashPoint.kinds}, or a wildcard: `any`, `any order` or `any archive`. */
  readonly kind: string;
  /** Selects the nth matching call (1-based) after the plan was set. */
  readonly nth: number;
  readonly when: 'before' | 'sent' | 'after' | 'held';
}

export interface CrashPoint {
  /** Replaces the plan; `null` removes it. */
  plan(plan: CrashPlan | null): void;
  readonly planned: CrashPlan | null;
  store(store: StateStore): StateStore;
  transport(transport: HttpTransport): HttpTransport;
  members(members: Members): Members;
  archive(store: ArchiveStore): ArchiveStore;
  /** The kinds of calls made so far: `save`, `call ACCEPT`, `order member-add` … */
  readonly kinds: ReadonlySet<string>;
}

/**
 * @param kill kills the process that makes the calls.
 * @param hold pauses the process. Once resumed, the process must run `call` before anything else.
 */
export function createCrashPoint(
  kill: (why: string) => void,
  hold: (why: string, call: () => void) => void,
): CrashPoint {
  const kinds = new Set<string>();
  const never = new Promise<never>(() => {});
  let planned: CrashPlan | null = null;
  let remaining = 0;

  const at = async <T>(kind: string, call: () => Promise<T>): Promise<T> => {
    kinds.add(kind);
    const due = planned !== null && matchesKind(planned.kind, kind) && --remaining <= 0;
    if (!due || planned === null) return await call();
    const { when } = planned;
    planned = null;
    if (when === 'held') {
      const { promise, resolve } = Promise.withResolvers<T>();
      hold(`before ${kind}`, () => resolve(call()));
      return await promise;
    }
    if (when === 'before') {
      kill(`before ${kind}`);
      return await never;
    }
    const response = call();
    if (when === 'after') await response.catch(() => {});
    else void response.catch(() => {});
    kill(when === 'after' ? `after ${kind}` : `while ${kind} was in transit`);
    return await never;
  };

  const growingAt = (growing: GrowingObjects): GrowingObjects => ({
    create: async (key, first, signal) => {
      const object = await at('archive create', () => growing.create(key, first, signal));
      return {
        append: (bytes) => at('archive append', () => object.append(bytes)),
        close: () => object.close(),
      };
    },
  });

  return {
    plan: (plan) => {
      planned = plan;
      remaining = plan?.nth ?? 0;
    },
    get planned() {
      return planned;
    },
    kinds,
    store: (store) => ({
      load: () => store.load(),
      save: (bytes, expectedVersion) => at('save', () => store.save(bytes, expectedVersion)),
      append: (kind, entry) => at('append', () => store.append(kind, entry)),
      read: (kind) => store.read(kind),
      clear: () => at('clear', () => store.clear()),
    }),
    transport: (transport) => ({
      request: (request) => {
        const type = typeOf(request.body);
        return type === null
          ? transport.request(request)
          : at(`call ${type}`, () => transport.request(request));
      },
    }),
    archive: (store) => ({
      ...store,
      put: (key, content, options) => at('archive put', () => store.put(key, content, options)),
      remove: (key, signal) => at('archive remove', () => store.remove(key, signal)),
      growing: store.growing === null ? null : growingAt(store.growing),
    }),
    members: (members) => ({
      ...members,
      order: (url, order, signal) => {
        const { kind } = orderSchema.parse(JSON.parse(order.order));
        return at(`order ${kind}`, () => members.order(url, order, signal));
      },
    }),
  };
}

export function describeCrash({ kind, nth, when }: CrashPlan): string {
  return `the scheduler will be killed ${when === 'sent' ? 'during' : when} call ${nth} of kind ${kind}`;
}

function matchesKind(planned: string, kind: string): boolean {
  if (planned === 'any' || planned === kind) return true;
  return planned.startsWith('any ') && kind.startsWith(`${planned.slice('any '.length)} `);
}

/** Returns the type of a call to the master, or `null` if the request has no body or no type. */
function typeOf(body: string | undefined): string | null {
  if (body === undefined) return null;
  const { type } = JSON.parse(body) as { type?: string };
  return type === undefined ? null : type;
}
