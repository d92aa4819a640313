import { assess } from '../../src/assessment/assess.ts';
import { assert } from '../../src/base/assert.ts';
import { isDamaged } from './model-corruption.ts';
import type { World } from './world.ts';

/** What `status` says about members that differ. */
export function reportOf(world: World): string {
  const view = world.view();
  const { problems = [], health } = view === null ? {} : assess(view);
  const told = problems.filter(({ code }) => code === 'corrupt' || code === 'members-differ');
  assert(told.length === 0 || health?.state !== 'healthy', 'E8 violated: members that differ are healthy');
  return told.map(({ message, next }) => `${message} ${next.advice}`).join('\n');
}

const REACTION_MS = 4_000;

/** An operator who has compared the keys, and so knows who is right, but runs only commands that `status` names. */
export function createDamageOperator(
  world: World,
  intact: readonly string[],
  onDecision = (): void => undefined,
): () => void {
  const by = 'operator';
  const serves = (seat: { readonly host: string }): boolean =>
    [...world.etcd.running].some(({ host, serving }) => host === seat.host && serving);
  let hasDecided = false;
  let actedAtMs = world.clock.monotonicMs();
  return () => {
    if (world.clock.monotonicMs() - actedAtMs < REACTION_MS) return;
    actedAtMs = world.clock.monotonicMs();
    const report = reportOf(world);
    hasDecided &&= report !== '';
    const seats = world.record()?.seats ?? [];
    // An outvoted volume may lie on the host of its successor.
    const wrong = seats.filter(({ host, data }) =>
      world.dataOn(host).some(({ store, memberId }) => memberId === data?.memberId && isDamaged(store)),
    );
    const trusted = seats.find(({ host }) => intact.includes(host) && !world.isGone(host));
    if (report.includes('all voters have identical data'))
      assert(wrong.length === 0, 'E8 violated: the alarm is called groundless, but a member is damaged');
    if (report.includes('alarm disarm CORRUPT')) world.send({ kind: 'disarm', alarm: 'CORRUPT', by });
    if (report.includes('leader move --to') && trusted !== undefined && !hasDecided) {
      onDecision();
      world.send({ kind: 'move-leader', to: trusted.slot, by }, ({ message }) => {
        hasDecided = message.includes('will be filled from');
      });
    }
    const [next] = wrong
      .filter(({ lost }) => lost === null)
      .toSorted((a, b) => Number(serves(a)) - Number(serves(b)));
    const first = world.blocked().find(({ message }) => /member replace \S+ first/.test(message))?.slot;
    const slot = first ?? (report.includes('member replace') ? next?.slot : undefined);
    if (slot !== undefined) world.send({ kind: 'pod', verb: 'replace', slot, by, force: false });
  };
}

/**
 * Rule E9. If damage comes before a new member has been compared, only an operator can say who is right. This one is called
 * for nothing else, because the scheduler must mend other damage by itself.
 */
export function createCopyArbiter(world: World): () => void {
  let attend: (() => void) | undefined;

  return () => {
    if (
      attend === undefined &&
      world.blocked().some(({ message }) => message.includes('may have copied the damage'))
    ) {
      const intact = world.hosts.filter((host) => !world.dataOn(host).some(({ store }) => isDamaged(store)));
      attend = createDamageOperator(world, intact);
    }

    attend?.();
  };
}
