import { tombstoneOf } from '../src/backup/backend/key-value.ts';
import { encodeFields } from '../src/etcd/protobuf.ts';
import type { ModelRecord } from '../test/backup/backend/history-model.ts';
import { createChance } from '../test/sim/prng.ts';

/* A month cannot be recorded, and a recording that is repeated has no edits. So this makes the writes, as JSON. */

export const WRITES_PER_SECOND = 20;
export const RARE_OBJECT = 'configmap/team-0/app-0';

const NODES = 100;
const APPS = 200;
const NAMESPACES = 20;
const PODS = 1000;
/** Kubernetes keeps an Event for an hour. */
const EVENTS = 3600;
const EDIT_SECONDS = 600;

interface Stored {
  readonly record: ModelRecord;
  readonly created: bigint;
  readonly version: bigint;
}

interface Pod {
  readonly path: string;
  readonly app: number;
  readonly uid: string;
}

/**
 * Each second has 13 renewals of a Lease, an Event's creation and another's end, two statuses of pods, one of a node and
 * one of a Deployment, and a pod's creation or deletion. Every ten minutes somebody edits a Deployment or a ConfigMap.
 */
export class ModelledCluster {
  revision = 1n;
  readonly #random = createChance(1).stream('cluster');
  readonly #stored = new Map<string, Stored>();
  readonly #pods: Pod[] = [];
  readonly #events: string[] = [];
  readonly #edits = new Map<string, { readonly count: number; readonly time: string }>();
  #seconds = 0;
  #time = '';

  constructor(atMs: number) {
    this.#time = new Date(atMs).toISOString();

    for (let node = 0; node < NODES; node += 1) this.#node(node);
    for (let app = 0; app < APPS; app += 1)
      for (const kind of ['deployments', 'configmaps']) this.#app(kind, app, true);
    while (this.#pods.length < PODS) this.#newPod();
  }

  /** The keys that exist, in the order of their revisions. */
  get records(): ModelRecord[] {
    return Array.from(this.#stored.values(), ({ record }) => record);
  }

  second(atMs: number): ModelRecord[] {
    const random = this.#random;
    const second = this.#seconds;
    this.#seconds += 1;
    this.#time = new Date(atMs).toISOString();

    const holders = [
      'kube-system/kube-scheduler',
      'kube-system/kube-controller-manager',
      'kube-system/operator',
    ];
    const nodes = Array.from({ length: 10 }, (_, at) => `kube-node-lease/node-${(10 * second + at) % NODES}`);
    const app = random.integer(0, APPS - 1);
    const edits = second / EDIT_SECONDS;
    const edited = edits % 2 === 0 ? 'deployments' : 'configmaps';

    return [
      ...[...holders, ...nodes].map((holder) =>
        this.#put(`leases/${holder}`, { spec: { holder, renewTime: this.#time } }),
      ),
      this.#newEvent(),
      this.#events.length > EVENTS ? this.#delete(this.#events.shift() ?? '') : this.#newEvent(),
      this.#pod(random.pick(this.#pods)),
      this.#pod(random.pick(this.#pods)),
      this.#node(second % NODES),
      Number.isInteger(edits)
        ? this.#app(edited, Math.floor(edits / 2) % APPS, true)
        : this.#app('deployments', app, false),
      second % 2 === 0 ? this.#newPod() : this.#delete(this.#pods.shift()?.path ?? ''),
    ];
  }

  #hex(digits: number): string {
    return Array.from({ length: digits / 8 }, () =>
      this.#random.integer(2 ** 28, 2 ** 32 - 1).toString(16),
    ).join('');
  }

  #statusEntry(manager: string): object {
    return {
      manager,
      operation: 'Update',
      time: this.#time,
      subresource: 'status',
      fieldsV1: { 'f:status': {} },
    };
  }

  #conditions(): object[] {
    const types = ['Ready', 'Initialized', 'Scheduled', 'Available'];
    return types.map((type) => ({ type, status: 'True', lastHeartbeatTime: this.#time }));
  }

  #node(node: number): ModelRecord {
    const metadata = { uid: `node-${node}`, managedFields: [this.#statusEntry('kubelet')] };
    const images = Array.from(
      { length: 20 },
      (_, at) => `registry.example/shop/app-${(node + 7 * at) % APPS}:1`,
    );
    const status = { conditions: this.#conditions(), images };
    return this.#put(`minions/node-${node}`, {
      kind: 'Node',
      metadata,
      spec: { podCIDR: `10.${node}.0.0/24` },
      status,
    });
  }

  #app(resource: string, app: number, isEdit: boolean): ModelRecord {
    const path = `${resource}/team-${app % NAMESPACES}/app-${app}`;
    const before = this.#edits.get(path) ?? { count: 0, time: this.#time };
    const { count, time } = isEdit ? { count: before.count + 1, time: this.#time } : before;
    this.#edits.set(path, { count, time });

    const edit = { manager: 'kubectl', operation: 'Update', time, fieldsV1: { 'f:spec': {}, 'f:data': {} } };
    if (resource === 'configmaps')
      return this.#put(path, {
        kind: 'ConfigMap',
        metadata: { uid: path, managedFields: [edit] },
        data: { flag: String(count) },
      });

    const managedFields = [edit, this.#statusEntry('kube-controller-manager')];
    return this.#put(path, {
      kind: 'Deployment',
      metadata: { uid: path, generation: count, managedFields },
      spec: { replicas: count, template: podSpec(app) },
      status: { conditions: this.#conditions() },
    });
  }

  #newPod(): ModelRecord {
    const app = this.#random.integer(0, APPS - 1);
    const pod = { path: `pods/team-${app % NAMESPACES}/app-${app}-${this.#hex(8)}`, app, uid: this.#hex(32) };
    this.#pods.push(pod);
    return this.#pod(pod);
  }

  #pod({ path, app, uid }: Pod): ModelRecord {
    const ownerReferences = [
      { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: `app-${app}`, uid: `set-${app}` },
    ];
    return this.#put(path, {
      kind: 'Pod',
      metadata: { uid, ownerReferences, managedFields: [this.#statusEntry('kubelet')] },
      spec: podSpec(app),
      status: { conditions: this.#conditions(), containerID: this.#hex(64) },
    });
  }

  #newEvent(): ModelRecord {
    const { path, uid } = this.#random.pick(this.#pods);
    const name = `${path.replace('pods', 'events')}.${this.#hex(16)}`;
    this.#events.push(name);
    return this.#put(name, {
      kind: 'Event',
      metadata: { uid: this.#hex(32) },
      involvedObject: { uid },
      time: this.#time,
    });
  }

  #put(path: string, object: object): ModelRecord {
    this.revision += 1n;
    const [key, { revision }] = [`/registry/${path}`, this];
    const { created = revision, version = 0n } = this.#stored.get(key) ?? {};

    const fields = [key, created, revision, version + 1n, JSON.stringify(object)];
    const encoded = encodeFields(fields.map((field, at) => [at + 1, field] as const));
    const record = { revision, subRevision: 0, key, isDelete: false, record: encoded };

    this.#stored.delete(key);
    this.#stored.set(key, { record, created, version: version + 1n });
    return record;
  }

  #delete(path: string): ModelRecord {
    this.revision += 1n;
    const key = `/registry/${path}`;
    this.#stored.delete(key);
    return {
      revision: this.revision,
      subRevision: 0,
      key,
      isDelete: true,
      record: tombstoneOf(Buffer.from(key)),
    };
  }
}

function podSpec(app: number): object {
  const env = ['database', 'cache', 'queue', 'traces'].map((name) => ({
    name,
    value: `https://${name}-${app}.svc:8443`,
  }));
  const resources = { requests: { cpu: '250m', memory: '256Mi' }, limits: { memory: '512Mi' } };
  return { containers: [{ name: 'app', image: `registry.example/shop/app-${app}:1`, env, resources }] };
}
