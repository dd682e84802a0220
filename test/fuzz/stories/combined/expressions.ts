/**
 * The grammar of values, conditions and relations over the tables of schema.ts. No expression can fail, and each has
 * one right value. A rule that ends with an alias, such as `int_x`, may use the columns of that alias.
 *
 * `#own` is the table that the statement is about, so that most subqueries of a write read its target.
 */
import type { Grammar } from '../../grammar/grammar.ts';
import type { LargeType } from './large-types.ts';
import { changed, comparable, sizeOf, sortable } from './large-types.ts';

/** The types of the columns `a` and `b`. */
export type LargeColumns = Readonly<Record<'a' | 'b', LargeType>>;

export const COLUMNS = 'id, k, g, n, a, b';
export const TABLES = ['t0', 't1', 't2'];
/** Every table starts with at least these ids. */
export const ID_MAX = 40;
/** Some constraints reject the values `a_of(REJECTED_KEY)` and `b_of(REJECTED_KEY)`. */
export const REJECTED_KEY = 9999;

export function times(count: number, template: string): string[] {
  return Array<string>(count).fill(template);
}

/** Returns the templates of both large columns. */
export function forBoth(
  types: LargeColumns,
  templates: (column: string, type: LargeType) => string[],
): string[] {
  return Object.entries(types).flatMap(([column, type]) => templates(column, type));
}

/** The rules without subqueries. */
function plainRules(types: LargeColumns, x: string): Grammar {
  return {
    [`size_${x}`]: forBoth(types, (c, type) => [
      sizeOf(type, `${x}.${c}`),
      `weigh_${c}(${x}.${c})`,
    ]),
    [`plainInt_${x}`]: [
      `${x}.n`,
      `${x}.n + 1`,
      `${x}.g`,
      '#small',
      `#size_${x} % 50`,
      `mix(${x}.n, ${x}.n)`,
      `mix(#plainInt_${x}, #small)`,
      `mix(#small, #small)`,
    ],
    [`sorted_${x}`]: [
      `${x}.n`,
      `${x}.g`,
      ...forBoth(types, (c, type) => [sortable(type, `${x}.${c}`)]),
    ],
    [`compared_${x}`]: forBoth(types, (c, type) => [comparable(type, `${x}.${c}`)]),
    [`narrow_${x}`]: [
      ...times(2, `${x}.id = #id`),
      `${x}.id in (#id, #id, #id, #id)`,
      `${x}.id between 2 and 7`,
      `${x}.id between 11 and 15`,
      `${x}.id = mix(#small, #id)`,
    ],
    [`plainTest_${x}`]: [
      `${x}.g = #small`,
      `${x}.g <> #small`,
      `${x}.n > #id`,
      `${x}.k < #id`,
      `${x}.id % 3 <> 1`,
      `${x}.b is not null`,
      `#plainInt_${x} < #id`,
      `#size_${x} > 20`,
      `(#plainTest_${x} or #plainTest_${x})`,
      ...forBoth(types, (c, type) => [
        `${comparable(type, `${x}.${c}`)} #equality ${comparable(type, `${c}_of(#id)`)}`,
        `${sortable(type, `${x}.${c}`)} > ${sortable(type, `${c}_of(#id)`)}`,
      ]),
    ],
  };
}

/** The rules for the alias `x`, whose subqueries use the alias `s`. Each costs about one lookup for a row of `x`. */
function nestedRules(types: LargeColumns, x: string, s: string): Grammar {
  const lookup = `from #keyed ${s} where ${s}.id = #near_${x}`;
  const valueRules = Object.entries(types).map(([c, type]): [string, string[]] => [
    `${c}_${x}`,
    [
      ...times(2, `${x}.${c}::${type.name}`),
      changed(type, `${x}.${c}`),
      `${c}_of(${x}.id % 5000 + #small)`,
      `coalesce((select ${s}.${c} ${lookup}), ${x}.${c})`,
      `either_${c}(#plainTest_${x}, ${x}.${c}, #${c}_${x})`,
      `case when #test_${x} then ${x}.${c} else #${c}_${x} end`,
      `coalesce(${c}_in_#table(#near_${x}), ${x}.${c})`,
    ],
  ]);
  return {
    ...Object.fromEntries(valueRules),
    [`near_${x}`]: [
      ...times(2, `${x}.id`),
      ...times(2, `${x}.id - 1`),
      `${x}.id + 1`,
      `${x}.k`,
      '#id',
    ],
    [`int_${x}`]: [
      ...times(3, `#plainInt_${x}`),
      ...times(2, `(select #plainInt_${s} ${lookup})`),
      `(select count(*)::int from #keyed ${s} where ${s}.id between ${x}.id - 2 and ${x}.id + 2)`,
      `(select sum(#plainInt_${s})::int % 50 from #rel ${s} where #plainTest_${s})`,
      `n_in_#table(#near_${x})`,
      `mix(#int_${x}, #int_${x})`,
      `(#subtest_${x})::int`,
    ],
    [`subtest_${x}`]: [
      ...times(2, `#not exists (select ${lookup} and #plainTest_${s})`),
      `#not exists (select ${lookup})`,
      `${x}.n #equality (select ${s}.n ${lookup})`,
      `${x}.id #not in (select ${s}.id + 1 from #rel ${s} where #plainTest_${s})`,
      ...forBoth(types, (c, type) => [
        `${comparable(type, `${x}.${c}`)} #not in (select ${comparable(type, `${s}.${c}`)} from #rel ${s} where #narrow_${s})`,
      ]),
    ],
    [`test_${x}`]: [
      ...times(3, `#plainTest_${x}`),
      ...times(2, `#subtest_${x}`),
      `#int_${x} < #id`,
    ],
    [`maybe_${x}`]: ['true', ...times(2, `#plainTest_${x}`), `#test_${x}`],
  };
}

export function expressionGrammar(types: LargeColumns): Grammar {
  const equal = (c: string, type: LargeType): string =>
    `${comparable(type, `x.${c}`)} = ${comparable(type, `y.${c}`)}`;
  return {
    id: Array.from({ length: ID_MAX }, (_, i) => String(i + 1)),
    small: ['0', '1', '1', '2', '2', '3'],
    not: ['', 'not'],
    equality: ['=', '<>', 'is distinct from'],
    direction: ['', 'desc'],
    materialized: ['', 'materialized', 'not materialized'],
    table: [...times(3, '#own'), ...TABLES],
    keyed: [...times(5, '#table'), '#{table}_all'],
    /** Each relation has the `COLUMNS` and unique ids. */
    rel: [
      ...times(8, '#keyed'),
      '#{table}_some',
      'rows_of_#table(#small, #small)',
      `(select ${COLUMNS} from #table z where #plainTest_z)`,
      `(select ${COLUMNS} from #table z order by #sorted_z #direction, id limit #id)`,
      `(select ${COLUMNS} from #table z offset 0)`,
      `(select ${COLUMNS} from #table where id < 20 union all select ${COLUMNS} from #table where id >= 20)`,
    ],
    /** Joins each `x` with at most one `y`. */
    onKey: ['y.id = x.id', 'y.id = x.k', 'y.id = x.id + 1'],
    onValue: forBoth(types, (c, type) => [
      ...times(3, equal(c, type)),
      `${equal(c, type)} and x.g = y.g`,
    ]),
    on: ['#onKey', '#onValue', '#onValue'],
    ...Object.assign(
      {},
      ...['x', 'y', 's', 'z', 'excluded'].map((alias) => plainRules(types, alias)),
    ),
    ...nestedRules(types, 'x', 's'),
    ...nestedRules(types, 'y', 's'),
    ...nestedRules(types, 'excluded', 's'),
  };
}
