/** Generates stories with MERGE and with RETURNING old and new, on tables, partitions and views. */
import type { Grammar } from '../grammar/grammar.ts';
import type { Dice, Story } from './story.ts';

const COLUMNS = 'id int primary key, v int, w text default 0';
const GRAMMAR: Grammar = {
  table: [
    `create table t (${COLUMNS})`,
    'create table t (id int unique, v int, w text generated always as (v::text) stored)',
    `create table t (${COLUMNS}) partition by range (id); create table t1 partition of t for values from (0) to (5);
       create table t2 (w text, v int, id int not null); alter table t attach partition t2 default`,
    `create table t (${COLUMNS}); create table c (z int) inherits (t); insert into c values (7, 1)`,
  ],
  trigger: [
    'select',
    'create trigger a before insert or update or delete on t for each row execute function f()',
  ],
  instead: [
    'select',
    'create trigger a instead of insert or update or delete on u for each row execute function f()',
  ],
  check: ['', 'with check option'],
  n: ['1', '2', '3', '4', '5', '6', '7'],
  target: ['t', 't', 'u'],
  row: ['old', 'new', 'x'],
  item: [
    '#row',
    '#row.v',
    '#row.w',
    '#row.*',
    'new.v - old.v',
    '#row is null',
    '#row.id is null',
    'old is distinct from new',
    '(select count(*) from s where k < #row.id)',
    // With `old.v`, this subquery has crashed PostgreSQL 18.6 in a MERGE that inserts.
    'exists (select from s where n = x.v)',
    'to_jsonb(#row)',
  ],
  system: ['#row.tableoid::regclass', '#row.ctid is null'],
  source: [
    's',
    '(select * from s where k > #n)',
    '(values (#n, #n)) s (k, n)',
    '(select k, sum(n)::int n from s group by k)',
  ],
  on: ['id = k', 'id = k', 'id = k and v > #n', 'id = k and n > #n', 'id = k + 1'],
  change: [
    'delete',
    'update set v = v + #n',
    'update set id = id * 10',
    'update set v = null',
    'do nothing',
  ],
  when: [
    'when matched and n < #n then #change',
    'when matched and k > 0 then update set v = n',
    'when not matched and n > #n then insert (id, v) values (k, n)',
    'when not matched by source and id < #n then #change',
  ],
  merged: ['using #source on #on #when #when #when'],
  statement: [
    'merge into #target x #merged returning row(merge_action(), k, #item, #item)',
    'merge into #target x #merged returning row(n, #item)',
    'merge into t x #merged returning row(id, #system)',
    'insert into #target as x (id, v) values (#n, #n) returning row(#item, #item)',
    'insert into t as x (id, v) values (#n, #n) on conflict (id) do update set v = #n returning row(#item, #system)',
    'update #target x set v = n from #source where #on returning row(#item, #item)',
    'update t x set id = id + 4 where id = #n returning row(#item, #system)',
    'delete from #target x where id = #n returning row(#item, #item)',
  ],
};
const SETUP = [
  '#table',
  'create table s as select k, k * #n % 8 as n from generate_series(2, 6) k',
  'insert into t (id, v) select i, i * #n % 8 from generate_series(1, 4) i',
  "create view u as select id, v, coalesce(w, '') || '!' as w from t where v < 7 #check",
  `create function f() returns trigger language plpgsql as $$ begin
     if coalesce(old.id, new.id) = 3 then return null; elsif tg_op = 'DELETE' then return old; end if;
     new.v := new.v + 1; return new; end $$`,
  '#trigger',
  '#instead',
];

export function returnedRowsStory(dice: Dice): Story {
  const sorted = 'with r (a) as (#statement::text) select a from r order by a collate "C"';
  return {
    setup: SETUP.map((each) => dice.expand(GRAMMAR, each)),
    statements: dice.several(10, 16, () => dice.expand(GRAMMAR, sorted)),
    contents: ['select * from t order by id, v'],
  };
}
