import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';
import type { TestContext } from 'vitest';
import type { EndpointView, ViewMember } from '../../src/protocol/api/endpoint-view.ts';
import { type MemberStatus, memberStatusSchema, type Probe } from '../../src/protocol/member-status.ts';
import { viewMember } from './samples.ts';

/* Servers that stand in for members and a scheduler, so that a test controls exactly what the proxy sees. */

/** The status of a supervisor whose etcd has a quorum. */
export function supervisorStatus(name: string, epoch = 1, probe: Partial<Probe> = {}): MemberStatus {
  const ids = { clusterId: `c${epoch}`, memberId: '1' };
  return memberStatusSchema.parse({
    ...{
      protocol: 1,
      build: 'test',
      cluster: 'ours',
      slot: 'etcd-0',
      seat: `seat-${name}`,
      task: 'task',
      sequence: 1,
    },
    ...{ phase: 'running', problem: null, dataProblem: null, floor: null, etcd: null, warnings: [] },
    fence: { epoch, generation: 1 },
    identity: { epoch, attempt: 1, token: 'token', started: true, ...ids },
    probe: {
      ...{ ageMs: 0, version: '3.6.0', ...ids, leaderId: '1', isLearner: false },
      ...{
        raftTerm: '1',
        raftIndex: '1',
        raftAppliedIndex: '1',
        revision: '1',
        dbSizeBytes: 0,
        dbSizeInUseBytes: 0,
      },
      ...{ errors: [], alarms: [], confirmedMembers: [], localMembers: [] },
      ...probe,
    },
  });
}

export interface FakeMember {
  readonly address: ViewMember;
  status: MemberStatus;
  /** The open connections to the client port. */
  readonly sockets: ReadonlySet<Socket>;
  /** The number of connections that the client port has ever accepted. */
  accepted(): number;
}

/** @param etcd serves the client port */
export async function startFakeMember(
  context: TestContext,
  name: string,
  etcd: Server,
  epoch = 1,
): Promise<FakeMember> {
  let accepted = 0;
  etcd.on('connection', () => {
    accepted += 1;
  });
  const { url: client, sockets } = await serve(context, etcd);
  const supervisor = await serve(
    context,
    jsonServer(() => member.status),
  );
  const member: FakeMember = {
    address: viewMember(name, { client, supervisor: supervisor.url }),
    status: supervisorStatus(name, epoch),
    sockets,
    accepted: () => accepted,
  };
  return member;
}

export interface FakeScheduler {
  readonly url: string;
  /** While it is `null`, the API responds with status 503. */
  view: EndpointView | null;
}

export async function startFakeScheduler(
  context: TestContext,
  view: EndpointView | null,
): Promise<FakeScheduler> {
  const { url } = await serve(
    context,
    jsonServer(() => scheduler.view && { view: scheduler.view }),
  );
  const scheduler: FakeScheduler = { url, view };
  return scheduler;
}

function jsonServer(answer: () => object | null): Server {
  return createHttpServer((_request, response) => {
    const body = answer();
    response.writeHead(body === null ? 503 : 200).end(JSON.stringify(body ?? { error: 'not formed yet' }));
  });
}

export async function serve(
  context: TestContext,
  server: Server,
): Promise<{ url: string; sockets: Set<Socket> }> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined).on('close', () => sockets.delete(socket));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, sockets };
}
