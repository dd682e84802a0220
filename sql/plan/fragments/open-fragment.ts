/** Builds the operators that execute a plan fragment. The gateway and the remote nodes use the same code. */
import type { Span } from '../../../base/span.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Frame } from '../frame.ts';
import { RowEnv, evaluateIn } from '../../compile/row-env.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { Operator } from '../../exec/operator.ts';
import { AggregateOperator } from '../../exec/operators/aggregate-operator.ts';
import { LimitOperator } from '../../exec/operators/row-operators.ts';
import type { RowSource, ScanInput } from '../../exec/operators/scan-operators.ts';
import { ScanOperator } from '../../exec/operators/scan-operators.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { ScanColumns } from '../../exec/vectors/scan-columns.ts';
import { partialOf } from '../../functions/aggregates/partial-aggregates.ts';
import { compileCall, groupColumns } from '../build/aggregate-calls.ts';
import { scanConditions } from '../scans/scan-conditions.ts';
import { compileSortKeys } from '../build/sort-keys.ts';
import type { Fragment, Reduction } from './fragment.ts';
import type { ScanSite } from '../../exec/scan-tally.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';

/** The span of a table over which a fragment runs, and the source of its rows. */
export interface FragmentInput {
  readonly table: TableDescriptor;
  readonly fence: TableFence;
  readonly source: RowSource;
  readonly span: Span;
  readonly site: ScanSite;
  readonly countReads?: ScanInput['countReads'];
}

/** Opens the fragment over one span. `frame` must hold the fragment's parameters. */
export function openFragment(fragment: Fragment, stretch: FragmentInput, frame: Frame): Operator {
  const { ordinals } = fragment;
  const { table, fence, source, span, site, countReads } = stretch;
  const env = new RowEnv([...ordinals.keys()], undefined, () => {
    throw internalError('a plan fragment cannot contain a subquery');
  });
  const codec = codecOf(table);
  const spec = {
    codec,
    fence,
    withKey: false,
    isPrimary: true,
    isReverse: false,
    read: codec.narrowReaderOf(ordinals),
    columns: new ScanColumns(table, ordinals, (some) => codec.narrowReaderOf(some)),
  };
  const tests = fragment.conditions.map((condition) => env.compileOffloading(condition));
  const input: ScanInput = {
    access: () => ({ kind: 'spans', spans: [span] }),
    source,
    site,
    countReads,
    predicate: (row) => tests.every((test) => test(row, frame) === true),
    conditions: () => scanConditions(fragment.conditions, env)(frame, undefined),
    length: { rows: Infinity },
    limit: Infinity,
  };
  return reduced(new ScanOperator(spec, input, frame.execution), fragment.reduction, env, frame);
}

function reduced(rows: Operator, reduction: Reduction, env: RowEnv, frame: Frame): Operator {
  switch (reduction.kind) {
    case 'rows':
      return new LimitOperator(rows, 0, reduction.limit ?? Infinity);
    case 'first': {
      const keys = compileSortKeys(reduction.keys, env).map((key) => key(frame));
      return new SortOperator(rows, keys, frame.execution, reduction.limit);
    }
    case 'groups': {
      const { groupBy } = reduction;
      const by = {
        values: groupBy.map((value) => evaluateIn(env.compile(value), frame)),
        keyOf: rowKeyFor(groupBy.map(({ type }) => type)),
        columns: groupColumns(groupBy, env)(frame),
      };
      const calls = reduction.calls.map(({ aggregate, args, filter }) => {
        const call = {
          aggregate: partialOf(aggregate),
          args,
          filter,
          isDistinct: false,
          orderBy: [],
        };
        return compileCall(call, env, env)(frame);
      });
      return new AggregateOperator(rows, by, calls, frame.execution);
    }
  }
}
