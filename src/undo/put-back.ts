import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { UndoNotice } from '../protocol/api/undo.ts';
import { awaitArchived, checkStillContinued } from './archive-guard.ts';
import { checkLasting } from './check.ts';
import { planUndo, type UndoPlan } from './plan.ts';
import { PlannedWrites } from './planned-writes.ts';
import type { ClusterPorts, DoneUndo, PreparedUndo, UndoReport } from './ports.ts';
import { type Findings, readFindings } from './read.ts';
import { checkPresentNamespace, checkQuota } from './refusals.ts';
import type { UndoPoint } from './request.ts';
import type { Selected } from './select.ts';
import { protectVolumes } from './stop-deletion.ts';
import { WRITES } from './treatment.ts';
import { type UndoResult, writeUndo } from './write.ts';

/* The second phase of an undo puts the keys back. From a snapshot file, it is the only one. */

const LAST_REVISION_MS = 5_000;

/**
 * Reads, plans, shows, writes and checks.
 * @param stopped the keys whose mark the first phase has removed
 */
export async function putBack(
  selected: Selected,
  ports: ClusterPorts,
  stopped: ReadonlySet<string>,
): Promise<Omit<UndoReport, 'stop'>> {
  await checkNamespace(selected, ports);

  const file = await selected.state.work.newFile('result');
  try {
    const findings = await readFindings(selected, {
      client: ports.client,
      stopped,
      writes: new PlannedWrites(file),
    });
    const plan = planUndo(findings);
    const prepared = await show(selected, findings, plan, ports);

    const isAllowed = await mayWrite(selected, prepared, ports);
    const done = isAllowed ? await write(selected, findings, plan, ports) : null;
    return { ...prepared, done };
  } finally {
    await file.remove();
  }
}

async function show(
  { scope, point, state, log, etcdPrefixes, whyOnlyMissing }: Selected,
  { others, notCompared, unknownNames, deletedLater }: Findings,
  plan: UndoPlan,
  ports: ClusterPorts,
): Promise<PreparedUndo> {
  const found = plan.stages.flatMap(({ steps }) => steps.flatMap((step) => step.found ?? []));
  const marked = found.filter(({ isTerminating }) => isTerminating);
  await protectVolumes(marked, {
    client: ports.client,
    etcdPrefixes,
    protect: ports.protect,
    signal: state.signal,
  });

  const isOwnArchive = log?.guard.isOwnArchive === true;
  const prepared = {
    scope,
    etcdPrefixes,
    point,
    plan,
    others,
    notCompared,
    unknownNames,
    deletedLater,
    isOwnArchive,
    whyOnlyMissing,
  };
  ports.preview(prepared);
  return prepared;
}

/** Asks the operator. What could make the writes harmful is checked before the question, and again after it. */
async function mayWrite(selected: Selected, prepared: PreparedUndo, ports: ClusterPorts): Promise<boolean> {
  const { request, state, log } = selected;
  const { plan } = prepared;
  const checkCluster = async (): Promise<void> => {
    checkQuota(plan, (await ports.view()).members);
    await checkNamespace(selected, ports);
  };

  // A write is made only if its key has not changed since the plan, so no later value can be lost.
  const overwrites = log !== null && (plan.treatments.has('revert') || plan.treatments.has('prune'));
  if (overwrites) {
    const lost = 'so what this undo overwrites or deletes could be lost for good';
    await awaitArchived(await ports.client.revision(state.signal), log.guard, lost);
  }

  await checkCluster();
  if (plan.count === 0 || request.isDryRun || !(await ports.confirm(prepared))) return false;

  await checkCluster();
  if (overwrites) await checkStillContinued(log.guard);
  return true;
}

async function checkNamespace(
  { scope, state, whyOnlyMissing }: Selected,
  { client }: ClusterPorts,
): Promise<void> {
  if (scope.kind === 'namespace') await checkPresentNamespace(scope, client, whyOnlyMissing, state.signal);
}

async function write(
  selected: Selected,
  findings: Findings,
  plan: UndoPlan,
  ports: ClusterPorts,
): Promise<DoneUndo> {
  const { client, clock, remark, onProgress } = ports;
  const { point } = selected;
  const { signal } = selected.state;
  const { fit, writes } = findings;

  const before = await client.revision(signal);
  const revisionBefore = String(before);
  await ports.audit({ stage: 'writing', revisionBefore, keys: plan.count }, point);
  remark(`The cluster is at revision ${before}.`);

  const result: UndoResult = {
    outcomes: new Map(),
    leftOut: new Map(),
    deletedAgain: [],
    lastRevision: null,
  };
  let failure: DoneUndo['failure'] = null;
  try {
    await writeUndo(plan, { fit, writes, startRevision: before }, result, {
      client,
      clock,
      remark,
      onProgress,
      signal,
    });
    await checkLasting(plan, result, { fit, clock, signal });
  } catch (cause) {
    failure = { cause };
  }

  const written = WRITES.reduce((sum, kind) => sum + (result.outcomes.get(kind)?.count ?? 0), 0);
  await auditEnd(
    { stage: failure === null ? 'finished' : 'stopped', revisionBefore, keys: written },
    point,
    ports,
  );

  // A write that failed may have been applied all the same.
  const last = failure === null ? result.lastRevision : ((await tryRevision(ports)) ?? result.lastRevision);
  return { ...result, before, written, inverse: findInverse(selected, plan, before, last), failure };
}

/** Works even after the command has been interrupted. */
async function tryRevision({ client, clock }: ClusterPorts): Promise<bigint | null> {
  const { signal } = new AbortController();
  return await withDeadline(clock, LAST_REVISION_MS, signal, (limited) => client.revision(limited)).catch(
    () => null,
  );
}

function findInverse(
  { scope, reach, log }: Selected,
  plan: UndoPlan,
  before: bigint,
  last: bigint | null,
): DoneUndo['inverse'] {
  if (log?.guard.isOwnArchive !== true || last === null || last <= before) return null;

  // What controllers have created since must not outlive a Namespace that is deleted again.
  const isWhole = (scope.kind === 'namespace' || reach !== null) && plan.bringsBackNamespace;
  return { to: before, until: isWhole ? undefined : last };
}

export async function auditEnd(
  notice: Omit<UndoNotice, 'command'>,
  point: UndoPoint,
  ports: ClusterPorts,
): Promise<void> {
  try {
    await ports.audit(notice, point);
  } catch (error) {
    ports.remark(`The audit log has the start of this undo, but not its end: ${describeError(error)}`);
  }
}
