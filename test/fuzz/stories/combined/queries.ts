/** The grammar of queries that carry large values through each kind of scan, join, sort and aggregation. */
import type { Grammar } from '../../grammar/grammar.ts';
import type { LargeColumns } from './expressions.ts';
import { forBoth, times } from './expressions.ts';
import { comparable, sortable } from './large-types.ts';

export function queryGrammar(types: LargeColumns): Grammar {
  return {
    join: ['join', 'join', 'join', 'left join', 'right join', 'full join'],
    setOperator: ['union', 'intersect', 'except', 'intersect all', 'except all'],
    shown_x: ['x.n', 'x.a', 'x.b', '#size_x', 'md5(x::text)', 'x.b is null', '#int_x', '#a_x'],
    shown_y: ['y.id', 'y.a', '#size_y'],
    summary_x: [
      'count(x.b)',
      'sum(#size_x)',
      'count(distinct #compared_x)',
      'max(x.a::text)',
      'sum(x.n) filter (where #plainTest_x)',
      "md5(string_agg(x.b::text, '' order by #sorted_x, x.id))",
      'md5(array_agg(x order by x.id)::text)',
    ],
    query: [
      'select x.id, #shown_x, #shown_x from #rel x where #test_x and #maybe_x',
      'select x.* from #table x where #narrow_x',
      'select x.id, #shown_x from #table x where #plainTest_x order by x.id limit #id for update',
      'select x.id, #shown_x from #rel x where #maybe_x order by #sorted_x #direction, x.id limit #id',
      'select x.id, x.b from #rel x where #maybe_x order by #sorted_x #direction, x.id offset #id',
      'select count(*), #summary_x, #summary_x from #rel x where #maybe_x',
      'select x.g, #summary_x from #rel x where #maybe_x group by 1',
      'select #compared_x, count(*), min(x.id) from #rel x where #maybe_x group by 1',
      'select distinct x.g, #compared_x from #rel x where #maybe_x',
      'select distinct on (x.k) x.k, x.id, #shown_x from #rel x where #maybe_x order by x.k, #sorted_x, x.id',
      'select x.id, rank() over (partition by x.g order by #sorted_x), lag(x.a) over (order by x.id) from #rel x where #maybe_x',
      'select x.id, count(*) over (partition by #compared_x) from #rel x where #maybe_x',
      ...times(4, 'select x.id, #shown_x, #shown_y from #rel x #join #rel y on #on where #maybe_x'),
      ...times(
        2,
        'select count(*), #summary_x from #rel x join #rel y on #on where #plainTest_x and #maybe_y',
      ),
      ...times(
        2,
        'select x.id, #shown_x from #rel x where #maybe_x and #not exists (select from #rel y where #on and #maybe_y)',
      ),
      'select x.id, y.id, z.b from #rel x join #rel y on #on left join #keyed z on z.id = y.k where #maybe_x and #plainTest_y',
      'select x.id, y.* from #rel x, lateral (select y.id, y.a from #rel y where #on order by #sorted_y, y.id limit 2) y where #narrow_x',
      'with w as #materialized (select * from #rel x where #maybe_x) select x.id, #shown_y from w x join w y on #on where #plainTest_y',
      'with recursive w as (select x.id, x.k, x.a, 0 as depth from #keyed x where #narrow_x union all select y.id, y.k, w.a, depth + 1 from w join #keyed y on y.id = w.k where depth < 3) table w',
      "create table copied as select * from #rel x where #maybe_x; select md5(string_agg(r::text, '' order by id)) from copied r; drop table copied",
      'copy (select x.id, #shown_x from #rel x where #plainTest_x order by x.id limit 50) to stdout',
      'declare c cursor for select x.id, #shown_x from #rel x where #maybe_x order by x.id; move 1100 in c; fetch 5 from c; close c',
      ...forBoth(types, (c, type) => {
        const [x, y] = [comparable(type, `x.${c}`), comparable(type, `y.${c}`)];
        return [
          `select ${x} from #rel x where #maybe_x #setOperator select ${y} from #rel y where #maybe_y`,
          `select x.id from #rel x where #plainTest_x and ${x} in (select ${y} from #rel y where #maybe_y)`,
          `select x.id from #rel x where #maybe_x and ${sortable(type, `x.${c}`)} < (select ${sortable(type, `y.${c}`)} from #keyed y where y.id = #id)`,
        ];
      }),
    ],
  };
}
