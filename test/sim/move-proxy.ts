import { createMemberChecks } from '../../src/proxy/members/member-checks.ts';
import { askMember } from '../../src/proxy/members/member-report.ts';
import { MemberTable, type SavedMembers } from '../../src/proxy/members/member-table.ts';
import { askOldMember, moveReportOf, type OldMembers } from '../../src/proxy/members/old-members.ts';
import { evictionOf, type KnownMember, pickMember } from '../../src/proxy/members/routing.ts';
import { createTrialReader } from '../../src/proxy/members/trial-reader.ts';
import { OLD_URLS, type OldEtcd } from './old-etcd.ts';
import type { World } from './world.ts';

/* A proxy with one client during a move. The real code decides where the client's connection goes, and when it ends. */

export interface MoveProxy {
  /** Simulates SIGKILL. The next process has the saved view, and another ID. */
  restart(downMs: number): void;
  stop(): void;
}

export interface MoveProxyOptions {
  readonly world: World;
  readonly old: OldEtcd;
  readonly name: string;
  /** Sends one write to this URL. */
  readonly write: (url: string) => Promise<void>;
}

export function startMoveProxy({ world, old, name, write }: MoveProxyOptions): MoveProxy {
  const { clock } = world;
  const log = world.story.logger(name, { from: 'warn' });
  const unused = () => Promise.reject(new Error('nothing else is asked'));
  const oldMembers: OldMembers = {
    urls: OLD_URLS,
    accessTo: () => ({ kind: 'plain' }),
    user: null,
    openEtcd: async (url) => old.member(url),
    etcdHttp: { request: unused },
  };
  let saved: SavedMembers | null = null;
  let process = new AbortController();
  let starts = 0;

  const run = (signal: AbortSignal): void => {
    starts += 1;
    const id = `${name}-${starts}`;
    const table: MemberTable = new MemberTable({
      ...{ clock, log, saved, localHosts: [], zone: null },
      onNewLeader: () => undefined,
      onChange: () => {
        checkNewMembers();
        if (!signal.aborted) saved = table.known;
      },
    });
    const ports = { clock, members: world.clientMembers, openEtcd: unused, keeper: null, old: oldMembers };
    const checkNewMembers = createMemberChecks(
      {
        ...{ clock, log, table, id },
        ask: (address, wait, within) =>
          address.oldCluster ? askOldMember(ports, address, within) : askMember(ports, address, wait, within),
        isHealthy: () => Promise.resolve(false),
        isMovingFrom: () => false,
        awaitAnswers: () => Promise.resolve(),
      },
      signal,
    );
    checkNewMembers();
    const trial = createTrialReader({
      ...ports,
      log,
      view: () => table.known.view,
      openEtcd: async (url) => ({
        ...world.etcd.connect('10.0.3.1', url),
        rightsOf: unused,
        mayRead: unused,
      }),
    });
    void trial.run(signal);
    const repeat = async (everyMs: number, work: () => unknown): Promise<void> => {
      for (; !signal.aborted; await clock.sleep(everyMs, signal)) await work();
    };
    void repeat(300, () => {
      const [scheduler, report] = [world.scheduler(), moveReportOf(table.routing(), false)];
      const details = { waitingCalls: 0, streams: 0, read: trial.latest() };
      if (report !== null) scheduler?.noteMovingProxy({ ...report, details, id, address: name });
      const view = scheduler?.snapshot().endpointView;
      if (view != null) table.offerView(view, 'scheduler');
      table.noteSourcesTried();
    });
    let link: { readonly member: KnownMember; readonly clusterId: string | null } | null = null;
    void repeat(200, async () => {
      const routing = table.routing();
      if (link !== null && evictionOf(link.member, link.clusterId, routing) !== null) {
        link.member.connections -= 1;
        link = null;
      }
      const member = link === null ? pickMember(routing, new Set()) : null;
      if (member !== null) {
        member.connections += 1;
        link = { member, clusterId: routing.followed?.clusterId ?? null };
      }
      if (link !== null) await write(link.member.address.client);
    });
  };
  run(process.signal);
  return {
    restart: (downMs) => {
      process.abort();
      process = new AbortController();
      const { signal } = process;
      void clock.sleep(downMs, signal).then(() => signal.aborted || run(signal));
    },
    stop: () => process.abort(),
  };
}
