/**
 * Pins the wire format of plan fragments, which nodes of different releases exchange. Any change requires incrementing
 * `FORMAT`.
 */
import { expect, it, vi } from 'vitest';
import { LeaderScans } from '../../../../cluster/gateway/reads/leader-scans.ts';
import {
  aggregateSignatures,
  resolveAggregate,
} from '../../../../sql/functions/aggregates/aggregates.ts';
import {
  partialOf,
  supportsPartialAggregation,
} from '../../../../sql/functions/aggregates/partial-aggregates.ts';
import { decodeProgram } from '../../../../sql/plan/fragments/fragment-codec.ts';
import type { ArrayValue } from '../../../../sql/types/datum.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import { ByteReader } from '../../../../base/bytes.ts';
import { Setting } from '../../../sim/setting.ts';

it('the serialized fields of aggregate states are stable', () => {
  const fields = new Map<string, Set<string>>();
  for (const { name, argTypes } of aggregateSignatures()) {
    const types = argTypes.filter((type) => typeof type !== 'string');
    if (name.startsWith('percentile') || types.length !== 1 || argTypes.length !== 1) continue;
    const aggregate = resolveAggregate(name, types);
    if (!supportsPartialAggregation(aggregate)) continue;
    const state = aggregate.init() as object;
    const sent = partialOf(aggregate).final(state, FOLD_CONTEXT) as ArrayValue;
    const shape = Object.keys(state).slice(0, sent.elements.length).join();
    fields.set(shape, (fields.get(shape) ?? new Set()).add(types[0]!.name));
  }
  expect([...fields].map(([shape, types]) => `${shape}: ${[...types].slice(0, 4).join()}`))
    .toMatchInlineSnapshot(`
    [
      "low,high,count: int2,int4,int8",
      "high,low,lowScale,count: numeric",
      "sum,count: interval",
      "value: module,int2,int4,int8",
      "count,sum,squares: int2,int4,int8,numeric",
    ]
  `);
});

it('the serialized fields of expressions are stable, and another program format is rejected', async () => {
  const at = await Setting.start(1);
  const client = await at.world.settle(at.connect(at.leader));
  const asked = vi.spyOn(LeaderScans.prototype, 'requestStep');
  await at.all(client, [
    'CREATE TABLE t (k int PRIMARY KEY, v int, ok bool); SET force_parallel_mode = on',
    'ALTER TABLE t SPLIT AT VALUES (1), (2), (3)',
    'SELECT * FROM t',
  ]);
  const queries = [
    `SELECT -v, sum(abs(v)::numeric) FILTER (WHERE ok IS NOT TRUE) FROM t
     WHERE NOT ok OR v IS NULL OR v IS DISTINCT FROM k OR v IN (1, 2) OR v > ALL ('{1,2,3,4,5,6,7,8,9}') GROUP BY 1`,
    `SELECT k FROM t ORDER BY CASE abs(v) WHEN 1 THEN coalesce(nullif(v, k), greatest(v, k)) END DESC LIMIT 2`,
    `SELECT k FROM t WHERE v ${'+ k '.repeat(150)} > 0 LIMIT 3`,
  ];
  const shapes = new Set<string>();
  for (const query of queries) {
    asked.mockClear();
    await at.all(client, [query]);
    const { program } = asked.mock.calls[0]![1];
    const reader = new ByteReader(program);
    expect([reader.u8(), reader.varint() > 0, reader.varint() > 0]).toEqual([1, true, true]);
    JSON.parse(reader.text(), (_, value: unknown) => {
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
      const { kind, ...rest } = value as { kind?: string };
      shapes.add(`${kind ?? '-'}: ${Object.keys(rest).sort().join()}`);
      return value;
    });
    expect(() => decodeProgram(Buffer.from([2, ...program.subarray(1)]))).toThrow(/unknown format/);
  }
  asked.mockRestore();
  expect([...shapes].sort()).toMatchInlineSnapshot(`
    [
      "-: aggregate,args,filter",
      "-: conditions,ordinals,reduction",
      "-: expr,isDescending,isNullsFirst",
      "-: operator,right",
      "-: then,when",
      "binary: left,operator,right,type",
      "call: args,fn,type",
      "case: branches,operand,otherwise,type",
      "cast: cast,operand,type",
      "chain: first,steps,type",
      "coalesce: operands,type",
      "column: id,name,position,type",
      "first: keys,limit",
      "greatest: operands,type",
      "groups: calls,groupBy",
      "in: items,negated,operand,type",
      "is boolean: negated,operand,type,value",
      "is distinct: left,negated,operator,right,type",
      "is null: negated,operand,type",
      "not: operand,type",
      "nullif: left,operator,right,type",
      "or: operands,type",
      "parameter: index,type",
      "quantified: left,operator,quantifier,right,type",
      "rows: limit",
      "tested: type",
      "unary: operand,operator,type",
    ]
  `);
});
