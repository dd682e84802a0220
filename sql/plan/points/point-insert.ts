/**
 * The point plan (point-plan.ts) of an INSERT with one row in VALUES. It has two steps, because the row may take
 * numbers from sequences and must therefore be computed only once. Writing it can be repeated in another transaction.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { eachMaybe, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { run } from '../../../base/steps.ts';
import type { FencedKey } from '../../../base/kv/kv-client.ts';
import type { InsertChange } from '../../algebra/change.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { mayWait, someScalar, waitsItself } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isLeaseTable } from '../../catalog/tables/lease-table.ts';
import { isCheckedAfterwards } from '../../catalog/tables/exclusion.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { pointFrame, txnOf } from '../frame.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import { cachedLinksFrom } from '../../exec/constraints/referential-links.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import type { InsertWork } from '../changes/change-rows.ts';
import type { WriterOf } from '../changes/change-writing.ts';
import { referentialWork } from '../changes/change-writing.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import { commandTagOf, returningOf, valuesOf } from './point-plan.ts';
import type { Execution } from '../execution.ts';
import type { NewRow, PlannedInsert } from '../statement-planner.ts';

/** Returns undefined if the statement needs the operators. The caller has ruled out ON CONFLICT, triggers and partitions. */
export function planRowInsert(
  builder: PlanBuilder,
  { table, source, values, returning = [] }: InsertChange,
  work: InsertWork,
  writerOf: WriterOf,
): PlannedInsert | undefined {
  const listed = source.kind === 'values' && source.rows.length === 1 ? source.rows[0] : undefined;
  const computed = [...(listed ?? []), ...values].filter((value) => value !== undefined);
  const isPlain =
    work.policies.length === 0 &&
    !work.isSelfReading &&
    !table.indexes.some(isCheckedAfterwards) &&
    !returning.some(({ expr }) => mayWait(expr)) &&
    computed.every(waitsOnlyForSequences);
  if (listed === undefined || !isPlain) return undefined;
  const items = builder.env([]).compileAllOffloading(listed);
  const returned = returningOf(work.returning);
  const codec = codecOf(table);
  return {
    kind: 'insert',
    table: codec.fence,
    usesSequences: computed.some(mayWait),
    tag: commandTagOf('insert'),
    *prepare(execution): Steps<NewRow | undefined> {
      const links = cachedLinksFrom(table, execution.related);
      // The existence of a lease's row does not prove that the lease is live.
      if (links === undefined || links.some(({ to }) => isLeaseTable(to))) return undefined;
      const frame = pointFrame(execution);
      const given = yield* evaluating(() => items.map((item) => item(NO_ROW, frame)), 1);
      const made = yield* evaluating(() => valuesOf(work.values, given, frame), 1);
      const row = codec.withGenerated(made);
      const parents: FencedKey[] = [];
      let mayBeValid = true;
      for (const link of links) {
        const reference = link.referenceOf(row, execution.evalContext);
        if (typeof reference === 'object') {
          parents.push(link.fenced(reference.key));
          execution.related.countScans(link.referencedOid, 1);
        } else mayBeValid &&= reference === 'nothing';
      }
      const write = (writing: Execution): MaybePromise<Row> => {
        const own = pointFrame(writing);
        const written = writerOf(own).insertOne(row, () => parents);
        return thenMaybe(returned(written, row, own), (result) =>
          thenMaybe(mayBeValid && exist(parents, own), (isValid) =>
            isValid ? result : thenMaybe(run(checkReferences(table, row, own)), () => result),
          ),
        );
      };
      return { mayBeValid, run: write };
    },
  };
}

function waitsOnlyForSequences(value: Scalar): boolean {
  return !someScalar(
    value,
    (s) => waitsItself(s) && !(s.kind === 'call' && s.fn.name === 'nextval'),
  );
}

function exist(parents: readonly FencedKey[], frame: Frame): MaybePromise<boolean> {
  let areFound = true;
  const checked = eachMaybe(parents, ({ key, table }) =>
    thenMaybe(txnOf(frame).haveRows([key], table), ([isFound]) => {
      areFound &&= isFound === true;
    }),
  );
  return thenMaybe(checked, () => areFound);
}

/** Checks the row's foreign keys as the operators do, which reports a violation or defers it. */
function* checkReferences(table: TableDescriptor, row: Row, frame: Frame): Steps<void> {
  const work = referentialWork(frame);
  const key = codecOf(table).primaryKey(row);
  for (const check of (yield* work.constraintsOf(table)).outgoing) check.inserted(row, key);
  yield* work.finish();
}
