/**
 * Stories about collations: indexes in the order of a locale, and nondeterministic equality. Equal strings may be
 * spelled differently, so queries show ids and counts. Run it also on two databases with a locale.
 */
import type { Dice, Story } from './story.ts';

const WORDS = 'a|A|á|Á|ab|Ab|AB|a b|a-b|b|B|ä|Ä|z|Z|é|E|e|ch|d|a2|a10|A02|ß|ss||_x|я|Я|ñ|o';

const GRAMMAR = {
  w: WORDS.split('|').map((word) => `'${word}'`),
  value: ['#w', '#w', '#w', '#w', '#w', '#w', 'null'],
  type: ['text', 'text', 'varchar(9)'],
  exact: [
    '"C"',
    '"default"',
    '"default"',
    '"en-x-icu"',
    '"sv-x-icu"',
    '"cs-x-icu"',
    '"en_US.utf8"',
    'numbers',
  ],
  loose: ['ci', 'ci', 'ai'],
  any: ['#exact', '#loose'],
  maybe: ['', '', '', 'collate #any'],
  c: ['a', 'a', 'b', 'b', 'k'],
  e: ['#c', '#c', '#c', '(#c collate #any)', 'lower(#c)', "(#c || '')", 'coalesce(#c, #w)'],
  op: ['=', '=', '<>', '<', '<=', '>', '>='],
  dir: ['', '', 'desc', 'nulls first'],
  key: ['#c #maybe #dir', '#c', 'lower(#c)', 'k text_pattern_ops'],
  test: [
    '#e #op #w',
    '#c #op #w #maybe',
    '#w #op #c',
    '#e between #w and #w',
    '#e in (#w, #w, #w)',
    '#c not in (#w, #w #maybe)',
    '#e #op any (array[#w, #w])',
    '#e is not distinct from #value',
    '(#c, id) > (#w, 5)',
    '(#c, #c) <= (#w, #w)',
    "k like 'a%'",
    'array[#c] #op array[#w]',
    'array[#c::text] && array[#w, #w]',
    'array_position(array[#w, #w], #c) = 1',
    'case #e when #w then true end',
    'nullif(#e, #w) is null',
    'greatest(#c, #w) = #w',
    '#c is null',
  ],
  where: ['#test', '#test', '#test and #test', '#test or #test', 'true'],
  set: ['union', 'intersect', 'except', 'except all'],
  statement: [
    'select id from t where #where order by id',
    'select id, k, a, b from t where #where order by #e #dir, id limit 5',
    'select k from t where #c = #w #maybe order by #c #maybe, k',
    'select k from t where k > #w order by k #dir limit 3',
    'select min(k), max(k collate #exact) from t where #where',
    'select id from t where a = (select max(a) from t) order by id',
    'select min(id), count(*) from t group by #e order by 1',
    'select min(id) from t group by b order by b limit 4',
    'select count(distinct #e), array_agg(distinct k), array_agg(id order by #e, id) from t',
    'select count(*) from (select distinct #e, #e from t) s',
    'select count(*) from (select distinct on (#e) id from t) s',
    'select id from (select id, #e as x from t) s where x #op #w order by x, id',
    'select count(*) from (select a from t #set select a from u) s where a #op #w',
    'select id, rank() over (order by #e), count(*) over (partition by #e) from t order by id',
    'select rank(#w) within group (order by #c) from t',
    'select id from t order by row(#c, id)',
    'select id from t order by array[#c], id',
    'select count(*) from t join u using (a)',
    'select count(*) from t join u on t.a #op u.a #maybe where u.a = #w #maybe',
    'select count(*), count(u.a) from t left join u on t.#c = u.a collate #any',
    'select id from t where a #maybe in (select a from u) order by id',
    'select id from t where not exists (select from u where u.a = t.a #maybe) order by id',
    'select id, (select count(*) from u where u.a = t.a #maybe) from t order by id',
    'select count(distinct x) from t, unnest(array[#c, #w]) x',
    'select count(*) from p where a #op #w #maybe',
    'insert into u values (#w, 0) on conflict (a) do update set n = u.n + 1 returning a, n',
    'update t set b = #w where #where',
    'delete from u where a = #w',
    'create index on t (#key, #key)',
    'create index on t (#key) where #test',
    'alter table t alter b type text collate #any',
  ],
  partitions: [
    "range (a); create table p1 partition of p for values from ('b') to ('o'); create table p2 partition of p default",
    "list (a); create table p1 partition of p for values in ('a', 'B'); create table p2 partition of p default",
    'hash (a); create table p1 partition of p for values with (modulus 2, remainder 0); create table p2 partition of p for values with (modulus 2, remainder 1)',
  ],
};

export function collationStory(dice: Dice): Story {
  const expand = (template: string): string => dice.expand(GRAMMAR, template);
  const shared = expand('#type collate #any');
  const rows = dice.several(25, 25, (id) => `(${id}, #w, #value, #value)`);
  const setup = [
    "create collation ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    "create collation ai (provider = icu, locale = 'und-u-ks-level1-kn', deterministic = false)",
    "create collation numbers (provider = icu, locale = 'en-u-kn-kf-upper')",
    `create table t (id int, k text collate #exact primary key, a ${shared}, b #type collate #any)`,
    `create table u (a ${shared} ${dice.pick(['primary key', 'unique'])}, n int)`,
    ...expand(`create table p (a ${shared}) partition by #partitions`).split('; '),
    ...dice.several(1, 4, () => 'create index on t (#key)'),
    `insert into t values ${rows.join(', ')} on conflict do nothing`,
    `insert into u values ${dice.several(9, 9, () => '(#w, 0)').join(', ')} on conflict do nothing`,
    'insert into p select a from t',
  ];
  return {
    setup: setup.map(expand),
    statements: dice.several(60, 60, () => expand('#statement')),
    contents: ['select * from t order by id', 'select * from u order by a'],
  };
}
