import { DAY_MS } from '../../src/base/duration.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { MemberTls, TlsSetup, TlsStage, TrustedAuthority } from '../../src/protocol/tls/member-tls.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { TlsCommand } from '../../src/reconcile/commands/tls-commands.ts';
import type { Action, Decision } from '../../src/reconcile/decision.ts';
import type { Observation } from '../../src/reconcile/observation.ts';
import { type SmallMember, SmallWorld } from './small-world.ts';

export const LIFETIME_MS = 3_600_000;
export const AUTHORITY_LIFETIME_MS = 3650 * DAY_MS;
const OPEN: TlsSetup = { stage: 'open', trusted: [] };

/** A small world whose supervisors store their TLS state, and whose scheduler creates authorities. */
export class TlsWorld extends SmallWorld {
  held: TrustedAuthority[] = [];
  /** Whether the supervisors know TLS. */
  knowsTls = true;
  /** Whether deliveries arrive. */
  delivers = true;
  /** By seat ID, as are the next two. */
  readonly stored = new Map<string, MemberTls>();
  readonly running = new Map<string, TlsSetup>();
  readonly keys = new Map<string, string>();
  /** The stage of every start of an etcd. */
  readonly starts: TlsStage[] = [];
  #created = 0;

  setOption(isRequired: boolean, lifetimeMs = LIFETIME_MS): void {
    this.spec = { ...this.spec, tls: { isRequired, lifetimeMs } };
  }

  command(verb: TlsCommand['verb'], force = false): CommandAnswer {
    return this.tell({ kind: 'tls', verb, force, by: 'alice' });
  }

  /** Steps until the cluster is whole and at rest, with all members running in this stage. */
  reach(stage: TlsStage): void {
    this.step(1_000);
    const isThere = (): boolean => this.record.seats.every(({ id }) => this.running.get(id)?.stage === stage);
    const isAtRest = (): boolean => this.record.tls?.change == null && this.record.disruption === null;
    this.until(() => this.isWhole() && isThere() && isAtRest(), 300, 1_000);
  }

  wait(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) this.step(1_000);
  }

  waits(): string {
    return (this.last?.blocked ?? []).map(({ code, message }) => `${code}: ${message}`).join('\n');
  }

  override observe(elapsedMs: number): Observation {
    return { ...super.observe(elapsedMs), authorities: this.held };
  }

  override step(elapsedMs?: number): Decision {
    const decision = super.step(elapsedMs);
    if (this.delivers) for (const { seat, state } of decision.deliveries) this.stored.set(seat.id, state);
    const { tls } = this.record;
    if (
      tls?.wantsAuthority === true &&
      this.held.every(({ id }) => tls.authorities.some((named) => named.id === id))
    ) {
      this.#created += 1;
      const dates = { notBeforeMs: this.nowMs, notAfterMs: this.nowMs + AUTHORITY_LIFETIME_MS };
      this.held = [...this.held, { id: `ca-${this.#created}`, certificate: 'pem', ...dates }];
    }
    return decision;
  }

  protected override status(member: SmallMember): MemberStatus {
    const { id } = member.seat;
    const tls = {
      publicKey: this.keys.get(id) ?? `key-of-${id}`,
      stored: this.stored.get(id) ?? null,
      running: member.phase === 'running' ? (this.running.get(id) ?? OPEN) : null,
    };
    return { ...super.status(member), wallMs: this.nowMs, ...(this.knowsTls ? { tls } : {}) };
  }

  protected override act(action: Action): void {
    super.act(action);
    if (action.kind !== 'order') return;
    const { body, seat } = action;
    if (body.kind === 'start') {
      const setup = this.stored.get(seat.id)?.setup ?? OPEN;
      this.running.set(seat.id, setup);
      this.starts.push(setup.stage);
    } else if (body.kind === 'member-update') {
      const { memberId, peerUrl } = body.args;
      this.listed = this.listed.map((one) => (one.id === memberId ? { ...one, peerUrls: [peerUrl] } : one));
    }
  }
}
