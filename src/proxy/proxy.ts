import { withDeadline } from '../base/deadline.ts';
import type { Clock, HttpTransport, Logger } from '../base/ports.ts';
import { runningClock } from '../base/running-clock.ts';
import { compareViews } from '../protocol/api/endpoint-view.ts';
import {
  type CutOffCause,
  encodeMoveDetails,
  encodeMoveReport,
  encodeProxyReport,
  MOVE_DETAILS_HEADER,
  MOVE_REPORT_HEADER,
  PROXY_REPORT_HEADER,
  PROXY_USER_HEADER,
  reportableUser,
} from '../protocol/api/proxy-report.ts';
import {
  hasUsableMember,
  type ProxyMember,
  type ProxyStatus,
  SOURCE_NAMES,
} from '../protocol/api/proxy-status.ts';
import type { CertificateKeeper, Wanted } from './certificate/certificate-keeper.ts';
import { type ProofPorts, proofByMembers } from './certificate/member-proof.ts';
import { pollDns, pollMaster } from './discovery/fallback-sources.ts';
import { pollScheduler } from './discovery/from-scheduler.ts';
import { watchZooKeeper } from './discovery/from-zookeeper.ts';
import { SourceBoard } from './discovery/source-board.ts';
import type { Sources } from './discovery/sources.ts';
import { Gateway, type GatewayOptions } from './gateway/gateway.ts';
import { type EpochFile, EpochPin } from './members/epoch-pin.ts';
import { createMemberChecks, type MemberChecksOptions } from './members/member-checks.ts';
import { type AskPorts, askMember, isEtcdHealthy } from './members/member-report.ts';
import { MemberTable, type MemberTableOptions, type SavedMembers } from './members/member-table.ts';
import { askOldMember, holdWarningsOf, moveReportOf } from './members/old-members.ts';
import { OriginGuard } from './members/origin-guard.ts';
import { createOtherClusterLog, describeOtherCluster } from './members/other-cluster.ts';
import {
  areClientPortsClosed,
  isUsable,
  type KnownMember,
  latestReport,
  type Routing,
  stateOf,
} from './members/routing.ts';
import { createTrialReader } from './members/trial-reader.ts';
import { UserCheck } from './members/user-check.ts';

/**
 * Gives etcd clients one address that follows the cluster.
 *
 *     discovery/    finds out where the members are
 *     members/      asks each member how it is, and decides which ones may be used
 *     gateway/      forwards the connections
 *     certificate/  holds the certificate for a cluster that requires TLS
 */
export interface EtcdProxy {
  readonly accept: Gateway['accept'];
  /**
   * Follows the cluster until `signal` aborts, then drains all connections. Call it once. With an epoch file, it may
   * end earlier, and then rejects like {@link EpochPin.run}.
   */
  run(signal: AbortSignal): Promise<void>;
  status(): Omit<ProxyStatus, 'listen'>;
}

export interface ProxyOptions
  extends Pick<MemberTableOptions, 'saved' | 'localHosts' | 'zone'>,
    Pick<AskPorts, 'members' | 'openEtcd' | 'etcdHttp'>,
    Pick<ProofPorts, 'greet'>,
    Pick<GatewayOptions, 'writeNow' | 'connectionsMax' | 'allowedOrigins' | 'old'> {
  readonly clock: Clock;
  readonly log: Logger;
  readonly transport: HttpTransport;
  /** Random, and safe in a URL. */
  readonly id: string;
  /** If `null`, the proxy has no token, and forwards all bytes as they are. */
  readonly keeper: CertificateKeeper | null;
  /** Called when the addresses may have changed. */
  readonly save: (known: SavedMembers) => void;
  /** The path of the file that `save` writes. */
  readonly savedView?: string;
  /** If it is set, the proxy serves only one epoch. */
  readonly epochFile?: EpochFile | undefined;
  /** Set if every client must bring its own certificate, so that the proxy's user does not matter. */
  readonly lendsNoCertificate?: boolean | undefined;
  /** Why clients cannot connect at some of the proxy's addresses. */
  readonly listenProblems?: () => readonly string[];
}

/** How long a starting proxy waits for its sources before it relies on the saved view. */
const FIRST_ANSWER_MS_MAX = 3_000;
const TICK_MS = 250;
const PORTS_CLOSED = 'the connections to the client port of every usable member have failed';

export function createProxy(options: ProxyOptions, sources: Sources): EtcdProxy {
  const { log, transport, keeper, id, listenProblems = () => [] } = options;
  const clock = runningClock(options.clock);
  const ended = new AbortController();
  const board = new SourceBoard(log);
  let saved = options.saved;
  const guard = options.old && new OriginGuard(log);
  const logOtherCluster = createOtherClusterLog(log, options.savedView);
  const table: MemberTable = new MemberTable({
    ...options,
    guard,
    onNewLeader: (change) => void gateway.followNewLeader(change),
    onChange: () => {
      checkNewMembers();
      gateway.review();
      logOtherCluster(table.otherCluster);
      if (table.known === saved) return;
      const [view, before] = [table.known.view, saved?.view];
      if (view && (!before || compareViews(view, before) !== 0)) keeper?.hurry();
      saved = table.known;
      options.save(saved);
    },
  });
  const ask = askerOf({ ...options, clock });
  const pin =
    options.epochFile &&
    new EpochPin({
      clock,
      file: options.epochFile,
      routing: () => table.routing(),
      ask: (address, signal) => ask(address, null, signal),
    });
  const gateway = new Gateway({
    ...options,
    clock,
    routing: () => (pin ?? table).routing(),
    confirms: pin && ((member) => pin.confirms(member)),
  });
  const checkNewMembers = createMemberChecks(
    {
      ...{ clock, log, table, id, ask },
      isHealthy: async (address, signal) =>
        address.oldCluster === undefined && (await isEtcdHealthy(options, address, signal)),
      awaitAnswers: () => gateway.awaitAnswers(),
      isMovingFrom: (member) => gateway.isMovingFrom(member),
    },
    ended.signal,
  );
  const trial = createTrialReader({ ...options, clock, view: () => table.known.view });
  const userCheck = new UserCheck({
    ...options,
    ...(options.lendsNoCertificate === true && { keeper: null, old: undefined }),
    clock,
    routing: () => table.routing(),
  });
  const parts = { id, table, keeper, gateway, trial, userCheck, listenProblems };

  const awaitSources = async (): Promise<void> => {
    const tried = board.tried(...SOURCE_NAMES);
    await withDeadline(clock, FIRST_ANSWER_MS_MAX, ended.signal, () => tried).catch(() => undefined);
    table.noteSourcesTried();
  };
  const wanted = () => schedulersToAsk(sources, board, table.known);

  return {
    accept: (client, lendsCertificate) => gateway.accept(client, lendsCertificate),
    run: async (signal) => {
      const report = () => reportHeaders(parts);
      const discovery = { ...sources, clock, transport, table, board, report };
      const unpinned = new AbortController();
      const pinning = pin?.run(ended.signal);
      pinning?.catch(() => unpinned.abort());

      checkNewMembers();
      await Promise.all([
        ...[watchZooKeeper, pollScheduler, pollDns, pollMaster].map((loop) => loop(discovery, ended.signal)),
        awaitSources(),
        options.old && guard?.run(options.old, clock, ended.signal),
        trial.run(ended.signal),
        userCheck.run(ended.signal),
        keeper?.run(wanted, proofByMembers(options, table), ended.signal),
        forward(gateway, clock, AbortSignal.any([signal, unpinned.signal])).finally(() => ended.abort()),
      ]);
      await pinning;
    },
    status: () => ({
      ...describeProxy(parts, (pin ?? table).routing(), options.savedView),
      sources: board.list(),
    }),
  };
}

function askerOf(options: ProxyOptions): MemberChecksOptions['ask'] {
  return (address, wait, signal) =>
    address.oldCluster === undefined
      ? askMember(options, address, wait, signal)
      : askOldMember(options, address, signal);
}

function schedulersToAsk(sources: Sources, board: SourceBoard, { view, followed }: SavedMembers): Wanted {
  const urls = [board.placeOf('scheduler'), ...sources.schedulers, view?.scheduler];
  return {
    schedulers: urls.filter((url) => url != null),
    framework: sources.frameworkName,
    cluster: followed?.cluster ?? view?.cluster,
  };
}

/** Resolves once `signal` has aborted, and all connections are drained. */
async function forward(gateway: Gateway, clock: Clock, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    gateway.review();
    await clock.sleep(TICK_MS, signal);
  }

  gateway.stop();
  while (gateway.counts().open > 0) {
    await clock.sleep(TICK_MS);
    gateway.review();
  }
}

interface Parts extends Pick<ProxyOptions, 'id' | 'keeper'> {
  readonly table: MemberTable;
  readonly gateway: Gateway;
  readonly trial: ReturnType<typeof createTrialReader>;
  readonly userCheck: UserCheck;
  readonly listenProblems: () => readonly string[];
}

function reportHeaders(parts: Parts): Record<string, string> {
  const { id, table, gateway, trial, userCheck } = parts;
  const user = reportableUser(userCheck.lockedOut());
  const moving = moveReportOf(table.routing(), gateway.hasOpaqueClient());
  return {
    [PROXY_REPORT_HEADER]: encodeProxyReport(id, cutOffCauseOf(parts)),
    ...(user !== null && { [PROXY_USER_HEADER]: user }),
    ...(moving && {
      [MOVE_REPORT_HEADER]: encodeMoveReport(moving),
      [MOVE_DETAILS_HEADER]: encodeMoveDetails({ ...gateway.longRequests(), read: trial.latest() }),
    }),
  };
}

function describeProxy(
  { table, keeper, gateway, userCheck, listenProblems }: Parts,
  routing: Routing,
  savedView: string | undefined,
): Omit<ProxyStatus, 'listen' | 'sources'> {
  const { ready, warnings, ...described } = describeTable(table, routing, savedView);
  const certificate = keeper?.status();
  const lockedOut = userCheck.lockedOut();
  const obstacles = [...listenProblems(), userCheck.problem()].filter((one) => one !== null);

  return {
    ready: ready && obstacles.length === 0,
    ...(lockedOut !== null && { lockedOut }),
    ...described,
    ...(certificate && { tls: certificate.tls }),
    connections: gateway.counts(),
    warnings: [...obstacles, ...warnings, ...(certificate?.warnings ?? tokenWarnings(table))],
  };
}

function describeTable(
  table: MemberTable,
  routing: Routing,
  savedView: string | undefined,
): Omit<ProxyStatus, 'listen' | 'sources' | 'connections'> {
  const { followed } = table.routing();
  const { view } = table.known;
  const { otherCluster } = table;
  const members = routing.members.map((member) => describeMember(member, routing));
  const isConnected = routing.members.some(({ connections, handshakes }) => connections > handshakes);
  return {
    ready: hasUsableMember({ members }) && (isConnected || !areClientPortsClosed(routing)),
    following: followed && {
      cluster: followed.cluster,
      epoch: followed.epoch,
      clusterId: followed.clusterId,
    },
    ...(otherCluster && { otherCluster }),
    view: view && {
      framework: view.framework,
      epoch: view.epoch,
      generation: view.generation,
      counter: view.counter,
      from: table.viewFrom,
    },
    members,
    warnings: [
      ...(otherCluster === null ? [] : [describeOtherCluster(otherCluster, savedView)]),
      ...(table.originWarning === null ? [] : [table.originWarning]),
      ...holdWarningsOf(routing),
      ...warningsOf(table),
      ...(areClientPortsClosed(routing) ? [PORTS_CLOSED] : []),
    ],
  };
}

function describeMember(member: KnownMember, routing: Routing): ProxyMember {
  const { address, check, isNear, connections } = member;
  const state = stateOf(member, routing);
  return {
    slot: address.slot ?? latestReport(member)?.slot ?? null,
    client: address.client,
    usable: isUsable(state),
    state,
    problem: check !== null && 'problem' in check ? check.problem : null,
    near: isNear,
    connections,
  };
}

/** Why the proxy's clients are not served, or `null` if nothing shows that. */
function cutOffCauseOf({ table, keeper, userCheck, listenProblems }: Parts): CutOffCause | null {
  if (userCheck.lockedOut() !== null) return 'locked-out';
  if (listenProblems().length > 0) return 'no-socket';

  const routing = table.routing();
  if (routing.members.some((member) => isUsable(stateOf(member, routing))))
    return areClientPortsClosed(routing) ? 'client-ports' : null;
  if (table.otherCluster?.from != null) return 'other-cluster';
  if (table.originWarning !== null) return 'other-origin';
  if (keeper === null) return isClosed(table) ? 'no-token' : 'no-member';
  return keeper.accessTo(isClosed(table)).kind === 'none' ? 'no-certificate' : 'no-member';
}

const isClosed = ({ known }: MemberTable): boolean =>
  known.view?.members.some(({ client }) => client.startsWith('https:')) === true;

function tokenWarnings(table: MemberTable): string[] {
  return isClosed(table) ? ['the members require TLS; restart the proxy with --proxy-token-file'] : [];
}

function warningsOf({ ignored, known }: MemberTable): string[] {
  if (ignored === null) return [];
  const what = ignored.epoch === known.followed?.epoch ? 'another cluster ID for' : 'the earlier';
  return [
    `a source reports ${what} epoch ${ignored.epoch}; to follow it, stop the proxy, delete its saved view and start it again`,
  ];
}
