/**
 * The grammar of writes to `#own`, with subqueries in every clause. No outcome depends on the order of the rows:
 * - A source has at most one row for each target row, or its values are not used.
 * - A new primary key is `#fresh`, which no existing row has.
 * - Only a plain UPDATE gives `u` a value that another row may have.
 */
import type { Grammar } from '../../grammar/grammar.ts';
import type { LargeColumns } from './expressions.ts';
import { COLUMNS, REJECTED_KEY, times } from './expressions.ts';
import type { LargeType } from './large-types.ts';
import { LARGE_BYTES, changed, constantOf } from './large-types.ts';

export function writeGrammar({ a, b }: LargeColumns): Grammar {
  const constants = (type: LargeType): string[] => [
    constantOf(type, 6, LARGE_BYTES),
    constantOf(type, 12, LARGE_BYTES),
    constantOf(type, 7, 2),
  ];
  return {
    target: [...times(6, '#own'), '#{own}_all', '#{own}_some'],
    where_x: [
      ...times(4, '#narrow_x'),
      ...times(2, '#narrow_x and #test_x'),
      'x.id < 30 and #subtest_x',
      'x.g = #small and #test_x',
    ],
    where_y: ['#narrow_y', '#narrow_y', 'y.id < 30 and #test_y', 'y.g = #small and #test_y'],
    reference: [
      '#id',
      '#id',
      '#id',
      '#id',
      'null::int',
      '(select min(s.id) from t0 s where #plainTest_s)',
    ],
    constantInt: [
      '#small',
      '#id',
      '#id',
      'mix(#id, #id)',
      'n_in_#table(#id)',
      '(select count(*)::int % 50 from #rel s)',
      '(select max(#plainInt_s) from #rel s where #narrow_s)',
    ],
    constant_a: [
      ...constants(a),
      ...constants(a),
      ...times(8, 'a_of(#id)'),
      ...times(4, 'a_in_#table(#id)'),
      ...times(4, '(select s.a from #keyed s where s.id = #id)'),
      `a_of(${REJECTED_KEY})`,
      `null::${a.name}`,
    ],
    constant_b: [
      ...constants(b),
      `null::${b.name}`,
      'b_of(#id)',
      'b_in_#table(#id)',
      '(select s.b from #keyed s where s.id = #id)',
    ],
    constantRow: ['#reference, #small, #constantInt, #constant_a, #constant_b'],
    row_y: ['y.k, y.g, #int_y, #a_y, #b_y', '#reference, y.g, y.n, y.a, y.b'],
    firstId: ['1', '3', '6', '12', '39', '40', '41', '101', '5000'],
    source: [
      'values (#firstId, #constantRow)',
      'values (2, #constantRow), (3, #constantRow), (4, #constantRow)',
      'values (#fresh, #constantRow), (#fresh + 1, #constantRow), (#id, #constantRow)',
      'select y.id, #row_y from #rel y where #where_y',
      'select y.id + #firstId, #row_y from #rel y where #where_y',
    ],
    newRows: [
      'values (#fresh, #constantRow)',
      'values (#fresh, #constantRow), (#fresh + 1, #constantRow)',
      ...times(2, 'select y.id % 10000 + #fresh, #row_y from #rel y where #where_y'),
      '#source',
    ],
    /** These subqueries read rows that the statement is likely to write. */
    ownInt: [
      '(select s.n from #own s where s.id = x.id)',
      '(select s.n + 1 from #own s where s.id = x.id - 1)',
      '(select sum(s.n)::int % 50 from #own s where s.id < 50)',
      '(select count(*)::int from #own s where s.id in (x.id - 1, x.id))',
    ],
    set: [
      ...times(2, 'n = #ownInt'),
      ...times(3, 'n = #int_x'),
      'n = x.n + 25',
      'g = #small, n = #int_x',
      'k = #reference',
      'a = #a_x',
      'b = #b_x, n = #int_x',
      'a = #a_x, b = null, u = -x.id',
      '(n, b) = (select #plainInt_s, s.b from #keyed s where s.id = #near_x)',
    ],
    setKey: ['id = x.id % 10000 + #fresh, u = null', 'id = x.id % 10000 + #fresh, u = null, #set'],
    set_y: ['n = #int_y', 'a = #a_y', 'b = y.b, n = #int_x', '#set'],
    conflict: [
      'do nothing',
      'do update set n = excluded.n where #ownInt % 2 = 0',
      ...times(2, 'do update set #set'),
      'do update set n = #int_excluded, a = excluded.a',
      'do update set b = #b_excluded where #test_x',
      'do update set #set where #test_excluded',
    ],
    item: [
      ...times(6, '#ownInt'),
      ...times(3, '#int_x'),
      '#subtest_x',
      'x.a',
      '#a_x',
      '#b_x',
      'x.k',
      'old.a',
      'old.n',
      'new.b',
      '(select s.n from #keyed s where s.id = old.id)',
    ],
    returning: ['', 'returning x.id, #item', 'returning x.id, #item, #item', 'returning x.*'],
    matched: ['update set #set_y', 'update set #set_y', 'delete', 'do nothing'],
    mergeClauses: [
      'when matched then #matched',
      `when matched and #test_x then #matched when not matched then insert (${COLUMNS}) values (y.id, #row_y)`,
      `when matched and #test_y then #matched when matched then #matched when not matched and #test_y then insert (${COLUMNS}) values (y.id, #row_y)`,
      'when matched then #matched when not matched by source and #narrow_x and #test_x then update set #set',
    ],
    change: [
      `insert into #target as x (${COLUMNS}) #newRows`,
      ...times(3, `insert into #target as x (${COLUMNS}) #source on conflict (id) #conflict`),
      ...times(2, 'update #target x set #set where #where_x'),
      'update #target x set #setKey where #narrow_x',
      'update #target x set u = 0 where #narrow_x and #maybe_x',
      'update #target x set #set_y from #rel y where #onKey and #where_x and #maybe_y',
      'update #target x set #set from #rel y where #onValue and #maybe_x and #where_y',
      ...times(2, 'delete from #target x where #where_x'),
      'delete from #target x using #rel y where #on and #maybe_x and #narrow_y',
      `merge into #target x using (select y.id + #small as id, k, g, n, a, b from #rel y where #where_y) y on x.id = y.id #mergeClauses`,
      `merge into #target x using (select * from #rel y where #where_y) y on x.id = y.id and #maybe_x #mergeClauses`,
    ],
    write: [
      ...times(8, '#change #returning'),
      'with w as (#change returning x.*) select y.id, y.n, #int_y, #a_y from w y',
      'with w as (#change returning x.*) select x.id, x.n, y.n from #keyed x join w y on #on',
      `with w as (delete from #own x where #where_x returning x.*) insert into #own as x (${COLUMNS}) select y.id % 10000 + #fresh, #row_y from w y #returning`,
      `with w as (update #own x set #set where x.id % 2 = 0 and #where_x returning x.*) update #own x set #set_y from w y where x.id = y.id + 1 #returning`,
      `with w as #materialized (select * from #rel y where #where_y) insert into #own as x (${COLUMNS}) select y.id, #row_y from w y on conflict (id) #conflict #returning`,
    ],
    nameWrite: [
      `update names x set v = ${changed(a, 'x.v')} where x.id in (6, #id) returning x.v`,
      'delete from names where id between #small * 2 and 6',
    ],
    /** These change much of a table, so the story rolls them back. */
    sweepingWrite: [
      'update #target x set #set where #maybe_x',
      'update #target x set #setKey where #test_x',
      'delete from #target x where #test_x',
      'delete from #target x where #plainTest_x and #not exists (select from #rel y where #onValue and #maybe_y)',
      `insert into #target as x (${COLUMNS}) select y.id + 1, #row_y from #rel y where #maybe_y on conflict (id) #conflict`,
      'merge into #target x using #rel y on x.id = y.id #mergeClauses',
    ],
  };
}
