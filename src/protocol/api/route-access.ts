import type { Role } from './api-tokens.ts';

/** The roles that may call a route, the smallest first. The GET routes that everyone may call have the access `status`. */
export const ROLES_FOR = {
  /** Shows the names of keys. */
  read: ['read', 'operate', 'destroy'],
  /** Changes the cluster, but cannot lose an acknowledged write. */
  operate: ['operate', 'destroy'],
  /** Can lose or roll back data. */
  destroy: ['destroy'],
  /** Shows all data, as it is and as it was. */
  data: ['destroy'],
  /** Issues a certificate, which opens all data. */
  certificate: ['destroy'],
  /** Issues a proxy's certificate. */
  proxy: ['proxy', 'destroy'],
} as const satisfies Record<string, readonly Role[]>;
export type Access = 'status' | keyof typeof ROLES_FOR;

/** The access of each route that is not in {@link RESTRICTED_ROUTES}. */
export const USUAL_ACCESS = { GET: 'status', POST: 'operate' } as const;

/** The other routes, and the command that cannot do without each. The API's guard and our advice both go by this. */
export const RESTRICTED_ROUTES = {
  'GET /v1/audit': { access: 'read', command: null },
  'GET /v1/backup/objects': { access: 'data', command: null },
  'GET /v1/diagnostics': { access: 'read', command: /^diagnostics\b/ },
  'GET /v1/move-in/largest-key': { access: 'read', command: null },
  'GET /v1/recoveries/:id': { access: 'read', command: null },
  'GET /v1/restore': { access: 'read', command: null },
  'GET /v1/space': { access: 'read', command: /^space\b/ },
  'POST /v1/move-in/continue': { access: 'destroy', command: /^move-in continue\b/ },
  'POST /v1/move-in/cut-over': { access: 'destroy', command: /^move-in cut-over\b/ },
  'POST /v1/old-disks/:seat/discard': { access: 'destroy', command: /^recovery discard\b/ },
  'POST /v1/recover': { access: 'destroy', command: /^recover\b/ },
  'POST /v1/restore': { access: 'destroy', command: /^restore .*--into-cluster\b/ },
  'POST /v1/tls/disable': { access: 'destroy', command: /^tls disable\b/ },
  'POST /v1/tls/issue': { access: 'certificate', command: /^tls issue\b/ },
  'POST /v1/tls/proxy': { access: 'proxy', command: null },
  'POST /v1/tls/readmit': { access: 'destroy', command: /^tls readmit\b/ },
  'POST /v1/undo': { access: 'destroy', command: /^backup undo\b/ },
  'POST /v1/uninstall': { access: 'destroy', command: /^uninstall\b(?! --(cancel|forget)\b)/ },
} as const satisfies Record<string, { access: Access; command: RegExp | null }>;
