/**
 * The grammar of the planner fuzzer, over the relations of schema.ts. Every query has exactly one right answer:
 * a `keyed` relation has a unique `id` that is not null, and each LIMIT follows an order without visible ties.
 *
 * The first template of a sort is its simplest. Repeating a template makes it more likely. Sorts whose names start with
 * `nested` count toward the depth limit.
 */
import type { Grammar } from '../grammar/grammar.ts';

const times = (count: number, template: string): string[] => Array<string>(count).fill(template);

/** The sorts whose values can become parameters, with the casts that a parameter may have. */
export const PARAMETER_CASTS: Grammar = {
  id: ['::int', '::bigint'],
  group: ['::int', '::smallint'],
  count: [''],
  word: ['', '::varchar'],
  day: [''],
  ids: [''],
};

const VALUES: Grammar = {
  id: ['7', '1', '2', '4', '13', '17', '20', '39', '104', '150', '0', '7', '8', '19', 'null::int'],
  group: ['5', '5', '0', '1', '3', '7'],
  count: ['5', '1', '2', '10', '25'],
  word: ["'v7'", "'v1'", "'v17'", "'v104'", "'v20'", "'v99'"],
  day: ["'2024-03-30'", "'2024-03-02'", "'2024-03-01 05:00'", "'2024-03-30 20:00'"],
  ids: ["'{7,8}'", "'{20,4,20,NULL,150}'", "'{}'", "'{1,39,13}'"],
  time: ['#day::timestamp', '#day::timestamptz', '#day::date', "#day::date - interval '2 hours'"],
  number: [...times(8, '#id'), '#id::numeric', '7.5', '5000000000', 'next_of(#id)', '(select #id)'],
  key: ['id', 'k'],
  column: ['id', 'k', 'g', 'v', 't'],
  compare: ['<', '<=', '>', '>=', '='],
  quantifier: ['any', 'all'],
  direction: ['', '', '', ' desc', ' desc', ' desc nulls last', ' nulls first'],
  limit: [
    ...times(4, 'limit #count'),
    'limit #count offset #count',
    'limit 150',
    'limit 5 offset 600',
  ],
  join: ['join', 'join', 'left join', 'left join'],
  anyJoin: [...times(6, '#join'), 'right join', 'full join'],
  setOperator: [
    'union all',
    'union all',
    'union all',
    'union',
    'intersect',
    'except',
    'except all',
  ],
  materialized: ['', 'materialized ', 'not materialized '],
  ranking: ['row_number()', 'rank()', 'dense_rank()', 'count(*)'],
  aggregate: ['count', 'min', 'max'],
};

/** Conditions, values and orders for the alias `x`. Its subqueries use the alias `s`. */
function sortsOfAlias(x: string, s: string): Grammar {
  const correlated = `from #rel ${s} where #on_${x}${s} and #maybe_${s}`;
  return {
    [`narrow_${x}`]: [
      ...times(4, `${x}.#key = #number`),
      `${x}.#key in (#id, #number, #id)`,
      `${x}.#key = any (#ids::bigint[])`,
      `${x}.id < #number`,
      `${x}.id <= #id`,
      `${x}.#key #compare #quantifier (array[#id, #id])`,
      `(${x}.#key = #id or ${x}.#key is null)`,
      `${x}.#key between 4 and #id`,
      `(${x}.#key between 3 and 8 or ${x}.#key between 7 and #id)`,
      `(${x}.k, ${x}.id) in ((1, 10), (#id, #id), (2, 5))`,
      `${x}.k in (#id, #id) and ${x}.t #compare #time`,
      `${x}.g = 5`,
      `same(${x}.k) = #id`,
      `${x}.v = #word`,
      `${x}.v in (#word, #word)`,
      `upper(${x}.v) = upper(#word)`,
      `${x}.v like 'v10%'`,
      ...times(2, `${x}.t #compare #time`),
      ...times(2, `(#narrow_${x} or #narrow_${x})`),
      `not (${x}.#key <> #id or #wide_${x})`,
      `(#id is null or ${x}.k = #id)`,
    ],
    [`wide_${x}`]: [
      `${x}.g = #group`,
      `${x}.g <> #group`,
      `${x}.#column is null`,
      `${x}.#column is not null`,
      `${x}.#key > #number`,
      `${x}.id % 3 = 1`,
      `same(${x}.g) <> #group`,
      `(${x} is null) = (#id > 7)`,
      `${x}.#key <> all (#ids::int[])`,
      `${x}.v like '%1'`,
      `${x}.k is distinct from #id`,
      `coalesce(${x}.g, 5) = #group`,
      `(${x}.k, ${x}.id) #compare (#id, #id)`,
      `(#narrow_${x}) is not true`,
      `not (#narrow_${x})`,
    ],
    [`nestedTest_${x}`]: [
      ...times(2, `exists (select ${correlated})`),
      `not exists (select ${correlated})`,
      `exists (select from #rel ${s} #join #rel c2 on c2.id = ${s}.k where #on_${x}${s} and c2.g <> ${x}.g)`,
      ...times(2, `${x}.#key in (select ${s}.#key from #rel ${s} where #test_${s})`),
      `${x}.v in (select ${s}.v from #rel ${s} where #test_${s})`,
      `${x}.#key not in (select ${s}.#key from #rel ${s} where #test_${s})`,
      `${x}.g in (select ${s}.g ${correlated})`,
      `${x}.#key #compare #quantifier (select ${s}.#key ${correlated})`,
      `(${x}.#key, ${x}.t) #compare (select ${s}.#key, ${s}.t from #keyed ${s} where ${s}.id = #id)`,
      `${x}.#key = (select max(${s}.#key) from #rel ${s} where #test_${s})`,
      `${x}.#key = (with u as materialized (select ${s}.#key as n from #rel ${s} where #narrow_${s})
        select max(n) from (table u union select #id) u)`.replaceAll(/\s+/g, ' '),
      `${x}.#key = any (array(select ${s}.#key from #rel ${s} where #narrow_${s}))`,
      `(select count(*) ${correlated}) #compare 1`,
    ],
    [`test_${x}`]: [
      'true',
      ...times(7, `#narrow_${x}`),
      `#wide_${x}`,
      `#nestedTest_${x}`,
      `#narrow_${x} and #nestedTest_${x}`,
      `#test_${x} and #wide_${x}`,
      `(#test_${x} or #test_${x})`,
    ],
    [`maybe_${x}`]: [...times(5, 'true'), ...times(2, `#wide_${x}`), `#test_${x}`],
    [`nestedValue_${x}`]: [
      `(select #aggregate(${s}.g)::int ${correlated})`,
      `(select ${s}.g ${correlated} order by ${s}.#column#direction, ${s}.g limit 1)`,
      `(#nestedTest_${x})::int`,
    ],
    [`value_${x}`]: [
      `${x}.g`,
      '5',
      `${x}.g + 1`,
      `coalesce(${x}.g, 5)`,
      `case when ${x}.k is null then 1 else 0 end`,
      `case when ${x}.g <> 3 then 12 / (${x}.g - 3) end`,
      `strict_one(${x}.k)`,
      `length(to_jsonb(${x}) ->> 'v')`,
      ...times(2, `#nestedValue_${x}`),
    ],
    [`order_${x}`]: [
      ...times(2, `${x}.id#direction`),
      `${x}.t#direction, ${x}.id#direction`,
      `${x}.#column#direction, ${x}.id#direction`,
      `${x}.k#direction, ${x}.t#direction, ${x}.id`,
    ],
  };
}

function joinConditions(x: string, y: string): Grammar {
  return {
    [`on_${x}${y}`]: [
      ...times(6, `${y}.id = ${x}.k`),
      ...times(6, `${y}.k = ${x}.id`),
      ...times(2, `${y}.id = ${x}.id`),
      ...times(2, `${y}.v = ${x}.v`),
      `upper(${y}.v) = upper(${x}.v)`,
      `${y}.t = ${x}.t`,
      `${y}.#key = same(${x}.#key)`,
      `same(${y}.k) = ${x}.id`,
      `${y}.id = ${x}.g`,
      `${y}.k = ${x}.k and ${y}.g = ${x}.g`,
      `${y}.id = coalesce(${x}.k, 1) + 1`,
      `${y}.id between ${x}.id and ${x}.id + 2`,
      `(${y}.id = ${x}.k or ${y}.k = ${x}.id)`,
      `${y}.id = any (array[${x}.k, ${x}.id, ${x}.k])`,
      `#on_${x}${y} and ${y}.t #compare ${x}.t`,
      `#on_${x}${y} and #wide_${x}`,
      ...times(2, `#on_${x}${y} and #wide_${y}`),
    ],
  };
}

const RELATIONS: Grammar = {
  table: ['items', 'items', 'items', 'notes', 'notes', 'owners', 'pairs', 'parts', 'kinds'],
  guarded: ['barrier', 'joined_barrier', 'secured'],
  view: ['filtered', 'joined', 'extended', 'counted', '#guarded', '#guarded', '#call'],
  call: ['all_notes()', 'items_of(#id)', 'strict_items(#id)', 'optional_items(#id::int)'],
  keyed: [...times(5, '#table'), ...times(2, '#view'), ...times(3, '(#nestedKeyed)')],
  rel: [...times(4, '#keyed'), '(#nestedBag)'],
  nestedKeyed: [
    'select * from #keyed a where #test_a',
    ...times(3, 'select id, k, #value_a as g, v, t from #keyed a where #maybe_a'),
    'select * from #keyed a where #maybe_a order by #order_a #limit',
    'select * from #keyed a order by #order_a',
    'select * from #keyed a offset 0',
    'select distinct * from #keyed a',
    'select distinct on (k) * from #keyed a where #maybe_a order by k#direction, #order_a',
    'select distinct a.* from #keyed a #join #rel b on #on_ab where #maybe_b',
    'select a.id, b.k, #value_b as g, b.v, a.t from #keyed a #join #keyed b on b.id = a.k and #maybe_b',
    'select k as id, min(id) as k, count(*)::int as g, max(v) as v, max(t) as t from #rel a where k is not null group by k',
    'select a.id, a.k, count(b.id)::int as g, a.v, a.t from items a #join #rel b on #on_ab group by a.id',
    'select id, k, (#ranking over (partition by #column order by #order_a))::int as g, v, t from #keyed a',
    'select * from #keyed a where id < 20 union all select * from #keyed b where id >= 20',
    'select id, k, (r = r)::int as g, v, t from (select *, random() as r from #keyed a) a',
    // Only a hidden row would divide by zero.
    'select * from #guarded a where 12 / (g - 3) <> 4',
    'select id, k, 12 / (g - 3) as g, v, t from #guarded a',
  ],
  nestedBag: [
    'table united',
    ...times(
      3,
      'select * from #rel a where #maybe_a #setOperator select * from #rel b where #maybe_b',
    ),
    'select id, k, 1 as g, v, t from #rel a union all select k, id, 5, v, null from #rel b',
    '(select * from #keyed a order by #order_a #limit) union all select * from #rel b where #test_b',
    ...times(2, 'select a.id, b.k, #value_b as g, b.v, a.t from #rel a #anyJoin #rel b on #on_ab'),
    'select id, a.k, b.g, a.v, b.t from #rel a #anyJoin #rel b using (id)',
    'select k as id, min(id) as k, g, max(v) as v, min(t) as t from #rel a group by #grouping',
    'select min(id) as id, max(k) as k, count(*)::int as g, min(v) as v, max(t) as t from #rel a where #test_a',
    'select id, k, generate_series(1, g % 3) as g, v, t from #rel a',
    "select n as id, 7 as k, 5 as g, 'v' || n as v, #time as t from unnest(#ids::int[]) n",
    "select #id as id, #id as k, 1 as g, 'v7'::text as v, #time as t",
  ],
  grouping: ['a.k, a.g', 'rollup (a.k, a.g)', 'grouping sets ((a.k), (a.g))'],
  /** A keyed relation that refers to `a`. */
  lateral: [
    '(select * from #keyed b where #on_ab)',
    '(select id, a.k, #value_b as g, v, t from #keyed b where #on_ab and #maybe_b)',
    ...times(2, '(select * from #keyed b where #on_ab order by #order_b #limit)'),
    '(select 1 as id, max(k) as k, count(*)::int as g, min(v) as v, max(t) as t from #rel b where #on_ab)',
    '(select 1 as id, a.id as k, #value_a as g, a.v, a.t where #maybe_a)',
    '(select * from #keyed b where #on_ab and id < 20 union all select * from #keyed b where #on_ab and id >= 20)',
    '(select b.id, c.k, a.g, c.v, b.t from #keyed b #join #keyed c on c.id = a.k where #on_ab)',
    '#lateralCall(a.#key)',
  ],
  lateralCall: ['items_of', 'strict_items', 'latest_notes'],
  two: [
    ...times(3, '#keyed a #anyJoin #keyed b on #on_ab'),
    '#keyed a #join lateral #lateral b on #maybe_b',
  ],
  three: [
    '#two #anyJoin #rel c on #on_bc',
    '#two #anyJoin #rel c on #on_ac',
    '#two #join lateral (select * from #rel c where #on_bc and #maybe_a) c on #maybe_c',
    '#keyed a left join (#keyed b left join #rel c on #on_bc) on #on_ab and #maybe_c',
    '#keyed a #anyJoin (#keyed b #anyJoin #rel c on #on_bc) on #on_ab',
  ],
  from: ['#rel a #anyJoin #rel b on #on_ab', '#two', '#three'],
  where: [
    'true',
    ...times(3, '#test_a and #maybe_b'),
    '#test_b',
    '#narrow_b',
    '(#test_a or #test_b)',
  ],
  pageWhere: ['true', '#maybe_a and #maybe_b', '#where'],
};

const QUERIES = [
  'select * from #rel a where #test_a',
  'select a.id, #value_a, #nestedValue_a from #rel a where #narrow_a',
  'select a.id, group_of(a.k), #value_a from #keyed a where #maybe_a order by #order_a #limit',
  'select * from #keyed a where #test_a order by #order_a #limit',
  'select a.#column, a.#column from #rel a where #maybe_a order by 1#direction, 2#direction #limit',
  'select * from (select * from #rel a order by #column#direction fetch first 3 rows with ties) a',
  'select min(a.#column), max(a.#column) from #rel a where #maybe_a',
  ...times(3, 'select a.id, a.g, b.id, b.g, b.v from #from where #where'),
  'select a.id, a.v from #from where #test_a',
  'select a.id, b.g, c.id, c.g from #three where #where and #maybe_c',
  'select a.id, b.id, c.g from #three where #narrow_c',
  'select a.id, b.g, c.g, s.g from #three #join #rel s on #on_cs where #narrow_a',
  'select count(*), sum(a.g), #aggregate(b.#column) from #from where #pageWhere',
  'select #aggregate(a.#column) from #from where #pageWhere',
  'select exists (select from #from where #where)',
  'select count(*) from (select from #from where #pageWhere #limit) page',
  ...times(2, 'select a.*, b.id, b.g from #two where #pageWhere order by #order_a, b.id #limit'),
  'select a.id, b.id, b.g from #two where #pageWhere order by #order_b, a.id #limit',
  'select a.id, a.g from #three where #pageWhere order by #order_a #limit',
  'select a.id from #keyed a left join #rel b on #on_ab where b.#column is null order by #order_a #limit',
  'select distinct a.#column, a.#column from #from where #pageWhere order by 1#direction, 2#direction #limit',
  'select distinct on (a.id) a.id, b.id from #two where #pageWhere order by a.id#direction, #order_b #limit',
  'select a.#column, count(*), max(b.g) from #from where #pageWhere group by 1 order by 1#direction #limit',
  'select a.k, a.g, count(*) from #rel a group by #grouping having a.k = #id or count(*) = 2 order by 1, 2, 3 #limit',
  'select a.id, a.v, count(b.id) from items a #join #rel b on #on_ab group by a.id order by #order_a #limit',
  'select a.#key from #rel a where #maybe_a #setOperator select b.#key from #rel b order by 1#direction #limit',
  'select id, n from (select id, #ranking over (order by #order_a) as n from #keyed a) a where n #compare #count',
  `select id, n, total from (select *, rank() over (partition by k order by #column#direction) as n,
    count(*) over (partition by #column) as total from #rel a) a where n <= #count and #test_a`,
  'select id, lead(g) over (order by #order_a), sum(g) over (order by k) from #keyed a order by #order_a #limit',
  `with w as #materialized(select * from #rel a where #maybe_a)
    select a.id, b.id, b.g from w a #join w b on #on_ab where #where`,
  'with w as #materialized(#nestedKeyed) select a.id, b.g from #rel a #join w b on #on_ab where #where',
  `with recursive w as (select a.k::int, 0 as depth from #rel a where #narrow_a
    union select b.k::int, depth + 1 from w join #rel b on b.id = w.k where depth < 3)
    select w.*, c.g from w #join #rel c on c.id = w.k`,
  'select a.id, b.id from items a #join #keyed b on #on_ab where #where order by #order_a, b.id #limit for update of a',
  'update #table a set g = #value_a where #narrow_a and #maybe_a returning id, g',
  'update pairs a set k = a.k + 1 from #rel b where #on_ab and #narrow_b returning a.id, a.k',
  'delete from notes a using #rel b where #on_ab and #narrow_a and #maybe_b returning a.id',
];

export const PLANNER_GRAMMAR: Grammar = {
  ...VALUES,
  ...RELATIONS,
  ...sortsOfAlias('a', 's'),
  ...sortsOfAlias('b', 's'),
  ...sortsOfAlias('c', 's'),
  ...sortsOfAlias('s', 'c'),
  ...Object.fromEntries(
    ['ab', 'ac', 'bc', 'as', 'bs', 'cs', 'sc'].flatMap((pair) =>
      Object.entries(joinConditions(pair.charAt(0), pair.charAt(1))),
    ),
  ),
  query: QUERIES.map((template) => template.replaceAll(/\s+/g, ' ')),
  before: [
    ...times(12, ''),
    "set local time zone 'Asia/Kolkata'; ",
    "set local work_mem = '1MB'; ",
    'update items set k = 7, g = 5 where id in (2, 20); delete from notes where id in (1, 7); ',
    "insert into notes values (0, 7, 5, 'v7', null); insert into pairs values (0, 7, 5, null, null); ",
  ],
  script: ['#before#query'],
};
