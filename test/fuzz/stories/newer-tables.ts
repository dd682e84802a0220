/** Stories about virtual generated columns, temporal keys and foreign keys with a period. */
import type { Dice, Story } from './story.ts';

// prettier-ignore
const GRAMMAR = {
  n: ['1', '1', '2'],
  value: ['0', '1', '2', '5', 'null'],
  bounds: ["'[)'", "'[)'", "'[]'", "'(]'", "'()'"],
  ends: ['0, 2', '2, 4', '4, 6', '6, 9', '1, 2', '1, 5', '3, 4', '3, 7', '4, 4', 'null, 0', '6, null'],
  expression: ['a * 2', 'coalesce(a, 7)', '(a is null)::int', 'nullif(a, id)', 'case a when 1 then id else 0 end'],
  join: ['join', 'left join', 'right join', 'full join'],
  column: ['v', 'v', 'a', 'id'],
  side: ['c', 'p', '(select * from c)', '(select distinct id, a, v from p)', '(select id, max(v) a, v from p group by id, v)'],
  rule: ['', 'match full', 'deferrable initially deferred'],
  statement: [
    'insert into p values (#n, #period, #value) returning v',
    'insert into p values (#n, #period, #value) on conflict do nothing',
    'insert into c values (#n, #period, #value) returning v',
    'insert into c values (#n, #period, #value)',
    'insert into c values (#value, #period, #value)',
    'update p set r = #period where id = #n and r @> #value::#point',
    'update p set id = 3 - id where id = #n and r @> #value::#point',
    'update c set r = #period where v = #value',
    'with u as (update p set a = v where #column = #value returning old.v o, new.v) select * from u order by 1, 2',
    'delete from p where id = #n and r && #period',
    'delete from c where #column = #value',
    'select x.v, y.v, count(*) from #side x #join #side y on x.#column = y.#column group by 1, 2 order by 1, 2',
    'select v, sum(z.v2) from #side x #join #side y using (v) #join (select v v2 from c) z on v2 = x.a group by v order by 1',
    'select sum(v) from #side x where not exists (select from #side y where y.#column = x.v + 1)',
    'select v from p order by v desc limit 2',
    'alter table p alter v set expression as (#expression)',
    'alter table c alter v set not null',
  ],
};

const PERIOD_TYPES = [
  { type: ['int4range'], point: ['int'], period: ['int4range(#ends, #bounds)'] },
  { type: ['numrange'], point: ['numeric'], period: ['numrange(#ends, #bounds)'] },
  {
    type: ['int4multirange'],
    point: ['int'],
    period: ['int4multirange(int4range(#ends), int4range(#ends))'],
  },
];

export function newerTableStory(dice: Dice): Story {
  const grammar = { ...GRAMMAR, ...dice.pick(PERIOD_TYPES) };
  const columns = 'id int, r #type, a int, v int generated always as (#expression)';
  const setup = [
    'create extension if not exists btree_gist',
    `create table p (${columns}, primary key (id, r without overlaps))`,
    `create table c (${columns}, constraint covered foreign key (id, period r) references p #rule)`,
    ...dice.several(0, 1, () => 'create index on c (id)'),
    ...dice.several(6, 6, () => 'insert into p values (#n, #period, #value)'),
  ];
  return {
    setup: setup.map((each) => dice.expand(grammar, each)),
    statements: dice.several(20, 30, () => dice.expand(grammar, '#statement')),
    contents: ['p', 'c'].map((table) => `select * from ${table} order by 1, 2, 3`),
  };
}
