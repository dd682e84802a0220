/** Generates stories about `xmin`, `xmax` and snapshots. Row versions are arbitrary, so only their equality is shown. */
import type { Grammar } from '../grammar/grammar.ts';
import type { Dice, Story } from './story.ts';

const REMEMBER = 'on conflict (id) do update set version = excluded.version';

const GRAMMAR: Grammar = {
  id: ['1', '2', '3', '4', '5'],
  where: ['t.id = #id', 't.id < #id', 't.n = #id', 't.id = #id and #current', '#current'],
  current: [
    't.xmin = (select version from seen where id = t.id)',
    't.xmin::text in (select version::text from seen)',
    'not exists (select from seen s where s.id = t.id and s.version = t.xmin)',
  ],
  upsert: [
    'insert into t values (#id, #id), (6, 0) on conflict (id) do update set n = excluded.n',
    'insert into t values (#id, #id) on conflict (id) do update set n = 1 where #current',
    'insert into t values (#id, #id) on conflict do nothing',
  ],
  write: [
    '#upsert',
    'update t set n = #id where #where',
    'update t set n = n where #where',
    'delete from t where t.id = #id and #current',
  ],
  number: [
    '0',
    '3',
    '5',
    '5',
    '8',
    '12',
    '+7',
    ' 9',
    '4294967296',
    '99999999999999999999',
    '-2',
    'x',
    '',
  ],
  snapshot: ['3:12:#number', '3:12:#number,#number', '#number:#number:', '#number:#number'],
  statement: [
    '#write',
    'with r as (#upsert returning id, xmax = 0 as is_new) select * from r order by id',
    `with r as (#write returning id, xmin) insert into seen select * from r ${REMEMBER}`,
    `begin; #write; insert into seen select id, xmin from t where #where ${REMEMBER}; #write; #end`,
    'select id from t where #where order by id',
    'select id from t where #current order by id for update',
    "select s, pg_snapshot_xmin(s), array(select pg_snapshot_xip(s)), pg_visible_in_snapshot('#id', s) from cast('#snapshot' as pg_snapshot) s",
  ],
  end: ['commit', 'commit', 'rollback'],
};

export function rowVersionStory(dice: Dice): Story {
  return {
    setup: [
      `create table t (id int ${dice.pick(['primary key', 'unique'])}, n int)`,
      'create table seen (id int primary key, version xid)',
      ...(dice.chance(0.5) ? ['create index on t (n)'] : []),
      'insert into t values (1, 1), (2, 2), (3, 3)',
    ],
    statements: dice.several(8, 20, () => dice.expand(GRAMMAR, '#statement').split('; ')).flat(),
    contents: ['select id, n, t.xmin = version from t left join seen using (id) order by id'],
  };
}
