import { execFile } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, type TestContext } from 'vitest';
import type { RestoreReport } from '../../src/backup/restore/restore-report.ts';
import type { ArchiveSurvey } from '../../src/backup/upkeep/survey.ts';
import { PROGRAM } from '../built-program.ts';
import { skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { type EtcdBinary, scenarioEtcd } from '../real-etcd/binaries.ts';
import { freePorts } from '../wait.ts';
import { FollowerProcess } from './follower-process.ts';
import { type EtcdSetUp, type Flags, setUpEtcd, toArguments } from './kubeadm.ts';
import { Ledger, type Write } from './ledger.ts';
import { initialCluster, Member } from './member.ts';
import { expectServes, type Moment, readMoment } from './oracle.ts';
import { WAIT_MS_MAX } from './server.ts';

/** The revisions that the archive can restore. Between two ranges of one epoch lies a gap. */
interface Range {
  readonly epoch: number;
  readonly from: number;
  readonly to: number;
}

/** Starts a cluster as kubeadm would, and gives it some keys. */
export async function startTrial(
  context: TestContext,
  { size = 1, etcd }: { readonly size?: number; readonly etcd?: EtcdBinary } = {},
): Promise<Trial> {
  skipWithout(context, 'kubeadm', 'etcd');
  const setUp = await setUpEtcd(temporaryDirectory(context), etcd ?? scenarioEtcd());

  const members: Member[] = [];
  while (members.length < size) members.push(await Member.create(context, setUp));
  await Promise.all(members.map((member) => member.start(initialCluster(members))));

  const trial = new Trial(context, setUp, members);
  await trial.ledger.write(20);
  return trial;
}

export class Trial {
  readonly setUp: EtcdSetUp;
  readonly members: readonly Member[];
  readonly ledger: Ledger;
  readonly archive: string;
  /** For the followers and the commands. It has no PATH, because a control plane host has etcd only in a container. */
  readonly env: NodeJS.ProcessEnv;
  readonly #context: TestContext;

  constructor(context: TestContext, setUp: EtcdSetUp, members: readonly Member[]) {
    this.#context = context;
    this.setUp = setUp;
    this.members = members;
    this.ledger = new Ledger(members);
    this.env = { HOME: setUp.directory, NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] };
    this.archive = this.path('archive');
    mkdirSync(this.archive);
  }

  /** The first member that runs. */
  get member(): Member {
    return this.members.find(({ isRunning }) => isRunning) ?? expect.unreachable('no member runs');
  }

  path(name: string): string {
    return join(this.setUp.directory, name);
  }

  async launchFollower(more: Flags = {}): Promise<FollowerProcess> {
    const [port] = await freePorts(1);
    const flags = {
      endpoints: this.members.map(({ url }) => url).join(),
      ...this.setUp.client,
      archive: this.archive,
      'state-dir': this.path(`follower-${port}`),
      ...more,
      port: String(port),
    };
    return new FollowerProcess(this.#context, flags, this.env);
  }

  /** Launches a follower, and waits for its first full backup. */
  async follow(more: Flags = {}): Promise<FollowerProcess> {
    const follower = await this.launchFollower(more);
    await follower.awaitArchived(await this.revision());
    return follower;
  }

  async revision(): Promise<number> {
    const { header } = await this.member.client.kv.range({ key: Buffer.from('none') });
    return Number(header.revision);
  }

  async compact(): Promise<void> {
    await this.member.client.kv.compact({ revision: await this.revision(), physical: true });
    this.ledger.clear();
  }

  /** Writes some more, and returns the cluster's state once the follower has archived it. */
  async writeAndArchive(follower: FollowerProcess, epoch = 1): Promise<Moment> {
    await this.ledger.write(6);
    const moment = await readMoment(this.member, this.ledger.writes);
    await follower.awaitArchived(moment.revision, epoch);
    return moment;
  }

  /** Runs a command of the built program. Rejects unless it exits with 0. */
  async run(command: string, flags: Flags): Promise<string> {
    const words = [PROGRAM, ...command.split(' '), ...toArguments(flags)];
    const { stdout } = await promisify(execFile)(process.execPath, words, {
      env: this.env,
      timeout: WAIT_MS_MAX,
    });
    return stdout;
  }

  async listRanges(flags: Flags = {}): Promise<readonly Range[]> {
    const printed = await this.run('backup list --json', { archive: this.archive, ...flags });
    return (JSON.parse(printed) as ArchiveSurvey).epochs.flatMap(({ document: { epoch }, restorable }) =>
      restorable.map(({ from, to }) => ({ epoch, from: Number(from), to: Number(to) })),
    );
  }

  /** Restores an exact copy, lets etcd's own tools start a new member from it, and compares what that serves. */
  async expectRestores(expected: Moment, flags: Flags = {}): Promise<RestoreReport> {
    const file = this.path('restored.db');
    const printed = await this.run('restore --json', {
      archive: this.archive,
      'snapshot-file': file,
      'raise-by': '0',
      ...flags,
    });
    const report = JSON.parse(printed) as RestoreReport;
    expect(report.passedOver).toEqual([]);

    const restored = await Member.create(this.#context, this.setUp);
    await restored.restore(file);
    await restored.start();
    await expectServes(restored, expected);

    await restored.stop();
    rmSync(file);
    return report;
  }

  /** Expects one epoch without a gap, and a restore that equals the cluster. */
  async expectComplete(follower: FollowerProcess, flags: Flags = {}): Promise<Moment> {
    const moment = await this.writeAndArchive(follower);
    await this.expectRestores(moment, flags);

    const ranges = await this.listRanges(flags);
    expect(ranges).toMatchObject([{ epoch: 1, to: moment.revision }]);

    // A member's failure may cause a second full backup, which would hide a fault of the log before it.
    const { from } = ranges[0] ?? expect.unreachable();
    const puts = moment.writes.filter(({ revision, value }) => revision > from && value !== null);
    expect(await this.#readLog(flags)).toEqual(expect.arrayContaining(puts));
    return moment;
  }

  async #readLog(flags: Flags): Promise<readonly Write[]> {
    const printed = await this.run('backup log --values --json', { archive: this.archive, ...flags });
    const rows = JSON.parse(printed) as { revision: string; key: string; value?: string }[];
    return rows.map(({ revision, key, value = null }) => ({ revision: Number(revision), key, value }));
  }
}
