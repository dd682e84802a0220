import { describe, expect, it } from 'vitest';
import { run } from '../../../../base/steps.ts';
import type { Matches } from '../../../../sql/exec/operators/loop-joins.ts';
import type { Steps } from '../../../../base/steps.ts';
import { EvaluationWait } from '../../../../sql/exec/evaluation-wait.ts';
import type { ExecPorts, Operator } from '../../../../sql/exec/operator.ts';
import { drain } from '../../../../sql/exec/operator.ts';
import { AggregateOperator } from '../../../../sql/exec/operators/aggregate-operator.ts';
import { DistinctOperator, SetOperator } from '../../../../sql/exec/operators/hash-operators.ts';
import type { JoinKind } from '../../../../sql/exec/operators/join-operators.ts';
import { HashJoinOperator } from '../../../../sql/exec/operators/hash-join.ts';
import { LoopJoinOperator, LookupJoinOperator } from '../../../../sql/exec/operators/loop-joins.ts';
import {
  AppendOperator,
  FilterOperator,
  IterableOperator,
  LimitOperator,
  ProjectOperator,
  RowsOperator,
  onlyRow,
} from '../../../../sql/exec/operators/row-operators.ts';
import { SortOperator } from '../../../../sql/exec/operators/sort-operator.ts';
import { rowKeyFor } from '../../../../sql/exec/row-keys.ts';
import { resolveAggregate } from '../../../../sql/functions/aggregates/aggregates.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import { comparatorFor } from '../../../../sql/types/compare.ts';
import type { Datum, Row } from '../../../../sql/types/datum.ts';
import { INT4, TEXT } from '../../../../sql/types/sql-type.ts';

const PORTS: ExecPorts = {
  signal: new AbortController().signal,
  workMemBytes: 1e6,
  pause: () => undefined,
};
const rows = (...list: Datum[][]): Operator => new RowsOperator(list);
const column = (i: number) => (row: Row) => row[i] ?? null;
const all = async (operator: Operator): Promise<Row[]> => run(drain(operator));
const ascending = (i: number) => ({
  evaluate: column(i),
  compare: comparatorFor(INT4),
  isDescending: false,
  isNullsFirst: false,
});

const PLAIN = { mayWait: false, withSideEffects: false };

describe('row-at-a-time operators', () => {
  it('filter, project, limit and append', async () => {
    const numbers = Array.from({ length: 2500 }, (_, i): Datum[] => [i]);
    const isEven = (r: Row): boolean => Number(r[0]) % 2 === 0;
    const even = new FilterOperator(rows(...numbers), isEven, PORTS, PLAIN);
    const doubled = new ProjectOperator(even, [(r) => Number(r[0]) * 10]);
    const some = new LimitOperator(doubled, 1200, 3);
    expect(await all(new AppendOperator([some, rows([-1])]))).toEqual([
      [24000],
      [24020],
      [24040],
      [-1],
    ]);
    expect(await all(new LimitOperator(rows([1], [2]), 0, 0))).toEqual([]);
    expect(await all(new LimitOperator(rows([1], [2]), 5, 5))).toEqual([]);
  });

  it('evaluates only the current row again after a wait', async () => {
    let number = 0;
    let isReady = false;
    const next = (): Datum => {
      if (!isReady) {
        throw new EvaluationWait(function* (): Steps<void> {
          isReady = true;
        });
      }
      isReady = false;
      return ++number;
    };
    expect(await all(new ProjectOperator(rows(['a'], ['b']), [column(0), next]))).toEqual([
      ['a', 1],
      ['b', 2],
    ]);
  });

  it('reads an iterable lazily', async () => {
    let made = 0;
    const endless = {
      *[Symbol.iterator](): Generator<Row> {
        for (;;) yield [++made];
      },
    };
    expect(await all(new LimitOperator(new IterableOperator(endless, PORTS), 0, 2))).toHaveLength(
      2,
    );
    expect(made).toBeLessThan(5000);
  });

  it('a scalar subquery gives one row at most', async () => {
    expect(run(onlyRow(rows([7])))).toEqual([7]);
    expect(run(onlyRow(rows()))).toBeUndefined();
    const two = async (): Promise<unknown> => run(onlyRow(rows([1], [2])));
    await expect(two()).rejects.toMatchObject({ sqlState: '21000' });
  });

  it('stops when it is cancelled', async () => {
    const abort = new AbortController();
    abort.abort(new Error('cancelled'));
    const ports = { ...PORTS, signal: abort.signal };
    const filter = async (): Promise<unknown> =>
      run(drain(new FilterOperator(rows([1]), () => true, ports, PLAIN)));
    await expect(filter()).rejects.toThrow('cancelled');
  });
});

describe('sort', () => {
  const values = [3, null, 1, 2, null].map((v): Datum[] => [v]);
  it.each([
    [false, false, [1, 2, 3, null, null]],
    [false, true, [null, null, 1, 2, 3]],
    [true, true, [null, null, 3, 2, 1]],
    [true, false, [3, 2, 1, null, null]],
  ])('descending %s, nulls first %s', async (isDescending, isNullsFirst, expected) => {
    const key = { ...ascending(0), isDescending, isNullsFirst };
    const sorted = await all(new SortOperator(rows(...values), [key], PORTS));
    expect(sorted.map((row) => row[0])).toEqual(expected);
  });

  it('is stable, and keeps only what a limit asks for', async () => {
    const many = Array.from({ length: 20000 }, (_, i): Datum[] => [i % 7, i]);
    const small = { ...PORTS, workMemBytes: 300000 };
    const top = await all(new SortOperator(rows(...many), [ascending(0)], small, 3));
    expect(top).toEqual([
      [0, 0],
      [0, 7],
      [0, 14],
    ]);
    const whole = all(new SortOperator(rows(...many), [ascending(0)], small));
    await expect(whole).rejects.toMatchObject({ sqlState: '53200' });
  });
});

describe('grouping', () => {
  const sum = resolveAggregate('sum', [INT4]);
  const count = resolveAggregate('count', []);
  const call = (resolved: typeof sum, args: number[], more = {}) => {
    const plain = { filter: undefined, distinct: undefined, orderBy: [] };
    const final = (state: unknown): Datum => resolved.final(state, FOLD_CONTEXT);
    const aggregate = { ...resolved, final };
    return { ...plain, aggregate, args: args.map(column), ...more };
  };

  it('groups with NULL as a group of its own; one row without GROUP BY', async () => {
    const input = (): Operator => rows(['a', 1], [null, 2], ['a', 3], [null, null]);
    const groupBy = { values: [column(0)], keyOf: rowKeyFor([TEXT]) };
    const calls = [call(sum, [1]), call(count, [])];
    const grouped = await all(new AggregateOperator(input(), groupBy, calls, PORTS));
    expect(grouped).toEqual([
      ['a', 4n, 2n],
      [null, 2n, 2n],
    ]);
    const none = { values: [], keyOf: rowKeyFor([]) };
    expect(await all(new AggregateOperator(rows(), none, calls, PORTS))).toEqual([[null, 0n]]);
    expect(await all(new AggregateOperator(rows(), groupBy, calls, PORTS))).toEqual([]);
  });

  it('honours DISTINCT and FILTER', async () => {
    const none = { values: [], keyOf: rowKeyFor([]) };
    const calls = [
      call(sum, [0], { distinct: rowKeyFor([INT4]) }),
      call(sum, [0], { filter: (row: Row) => Number(row[0]) > 1 }),
    ];
    const result = await all(new AggregateOperator(rows([1], [1], [2], [2]), none, calls, PORTS));
    expect(result).toEqual([[3n, 4n]]);
  });

  it('distinct and set operations treat NULLs as equal', async () => {
    const key = rowKeyFor([INT4]);
    const input = (): Operator => rows([1], [null], [1], [null], [2]);
    expect(await all(new DistinctOperator(input(), key, PORTS))).toEqual([[1], [null], [2]]);
    const set = (kind: 'intersect' | 'except', isAll: boolean): Promise<Row[]> => {
      const inputs = { left: input(), right: rows([1], [null], [3]) };
      return all(new SetOperator(inputs, { kind, isAll }, key, PORTS));
    };
    expect(await set('intersect', false)).toEqual([[1], [null]]);
    expect(await set('intersect', true)).toEqual([[1], [null]]);
    expect(await set('except', false)).toEqual([[2]]);
    expect(await set('except', true)).toEqual([[1], [null], [2]]);
  });

  it('keys of several columns cannot be confused', () => {
    const key = rowKeyFor([TEXT, TEXT]);
    expect(key(['a', 'b1:c'])).not.toBe(key(['a1:b', 'c']));
    expect(key([null, 'n'])).not.toBe(key(['n', null]));
  });
});

describe('joins', () => {
  const left = (): Operator => rows([1, 'a'], [2, 'b'], [null, 'c']);
  const right = (): Operator => rows([1, 'x'], [1, 'y'], [3, 'z'], [null, 'w']);
  const expected: Record<JoinKind, Datum[][]> = {
    inner: [
      [1, 'a', 1, 'x'],
      [1, 'a', 1, 'y'],
    ],
    left: [
      [1, 'a', 1, 'x'],
      [1, 'a', 1, 'y'],
      [2, 'b', null, null],
      [null, 'c', null, null],
    ],
    right: [
      [1, 'a', 1, 'x'],
      [1, 'a', 1, 'y'],
      [null, null, 3, 'z'],
      [null, null, null, 'w'],
    ],
    full: [
      [1, 'a', 1, 'x'],
      [1, 'a', 1, 'y'],
      [2, 'b', null, null],
      [null, 'c', null, null],
      [null, null, 3, 'z'],
      [null, null, null, 'w'],
    ],
    semi: [[1, 'a']],
    anti: [
      [2, 'b'],
      [null, 'c'],
    ],
    'right semi': [
      [1, 'x'],
      [1, 'y'],
    ],
    'right anti': [
      [3, 'z'],
      [null, 'w'],
    ],
  };
  const kinds = Object.keys(expected) as JoinKind[];
  const shape = { leftSlots: [0, 1], rightSlots: [0, 1] };
  const equal = (row: Row): boolean => row[0] !== null && row[0] === row[2];
  const key = (row: Row): number | undefined => (row[0] as number | null) ?? undefined;

  it.each(kinds)('hash %s', async (kind) => {
    const inputs = { left: left(), right: right() };
    const whole = { ...shape, kind, condition: undefined };
    const join = new HashJoinOperator(inputs, { left: key, right: key }, whole, PORTS);
    expect(await all(join)).toEqual(expected[kind]);
  });

  it.each(kinds)('hash %s, visited row by row', async (kind) => {
    const inputs = { left: left(), right: right() };
    const whole = { ...shape, kind, condition: undefined };
    const join = new HashJoinOperator(inputs, { left: key, right: key }, whole, PORTS);
    const seen: Row[] = [];
    await run(join.visit((row) => void seen.push(row.slice())));
    expect(seen).toEqual(expected[kind]);
  });

  it('returns only the requested columns', async () => {
    const inputs = { left: left(), right: right() };
    const narrow = { kind: 'left', leftSlots: [1], rightSlots: [1], condition: undefined } as const;
    const join = new HashJoinOperator(inputs, { left: key, right: key }, narrow, PORTS);
    expect(await all(join)).toEqual([
      ['a', 'x'],
      ['a', 'y'],
      ['b', null],
      ['c', null],
    ]);
  });

  it.each(kinds)('nested loop %s', async (kind) => {
    const inputs = { left: left(), right: right() };
    const join = new LoopJoinOperator(inputs, { ...shape, kind, condition: equal }, PORTS);
    expect(await all(join)).toEqual(expected[kind]);
  });

  const lookedUp = ['inner', 'left', 'semi', 'anti'] as const;
  const matches = (table: readonly Row[], row: Row): readonly Row[] =>
    table.filter((other) => row[0] !== null && other[0] === row[0]);

  it.each(lookedUp)('lookup %s', async (kind) => {
    const table = await all(right());
    const lookUp = function* (row: Row): Steps<Matches> {
      const rows = matches(table, row);
      return { rows: rows.slice(0, 1), rest: new RowsOperator(rows.slice(1)) };
    };
    const whole = { ...shape, kind, condition: undefined };
    // A batch declines one of its rows.
    for (const [size, declined] of [
      [0, 0],
      [2, 0],
      [2, 1],
      [100, 100],
    ] as const) {
      const find = function* (some: readonly Row[]): Steps<(readonly Row[] | undefined)[]> {
        return some.map((row, i) => (i === declined ? undefined : matches(table, row)));
      };
      const batches = { sizeFor: () => size, find, close: () => undefined };
      const join = new LookupJoinOperator(left(), { find: lookUp, batches }, whole, PORTS);
      expect(await all(join)).toEqual(expected[kind]);
    }
  });
});
