/** Generates stories of DDL under event triggers, which log what their functions report. */
import type { Grammar } from '../grammar/grammar.ts';
import type { Dice, Story } from './story.ts';

const GRAMMAR: Grammar = {
  t: ['t', 'u'],
  c: ['a', 'b', 'c'],
  column: [
    'int',
    'serial',
    'int unique',
    'int default 1',
    'int default random()',
    'int references t',
    'd',
  ],
  cascade: ['', 'cascade'],
  action: [
    'add #c #column',
    'drop #c #cascade',
    'alter #c drop default',
    'alter #c set default 2',
    'add check (#c > 0)',
  ],
  ddl: [
    'create table if not exists #t (id int primary key, #c #column)',
    'create table #t as select 1 as a with no data',
    'alter table #t #action',
    'alter table #t #action, #action',
    'alter table #t alter #c type bigint',
    'alter table #t rename #c to #c',
    'create index i on #t (#c)',
    'create or replace view v as select #c from #t',
    'create policy p on #t using (#c > 0)',
    'comment on column #t.#c is null',
    'grant select on #t to public',
    'drop table if exists #t #cascade',
    'drop index i',
    'drop view v',
    'drop domain d #cascade',
  ],
  event: ['ddl_command_start', 'table_rewrite', 'sql_drop', 'ddl_command_end'],
  firing: ['enable', 'disable', 'enable replica', 'enable always'],
  statement: ['#ddl', '#ddl', '#ddl', 'do $$ begin #ddl; #ddl; exception when others then end $$'],
};

/** Quorate has neither TOAST tables nor triggers for foreign keys. */
const SETUP = [
  'create table log (entry text)',
  'create domain d as int',
  `create function note() returns event_trigger language plpgsql as $$ begin
    if tg_tag = 'DROP SCHEMA' then return; end if;
    insert into log values (tg_event || ' ' || tg_tag);
    if tg_event = 'table_rewrite' then insert into log values (pg_event_trigger_table_rewrite_reason());
    elsif tg_event = 'sql_drop' then insert into log select concat_ws(' ', original, normal, objsubid, object_identity)
      from pg_event_trigger_dropped_objects() where object_identity !~ 'pg_toast|RI_Con';
    elsif tg_event = 'ddl_command_end' then insert into log select distinct concat_ws(' ', command_tag, objsubid, object_identity)
      from pg_event_trigger_ddl_commands(); end if; end $$`,
  'create table t (id int primary key, a #column, b #column)',
  ...(GRAMMAR['event'] ?? []).map(
    (on) => `create event trigger ${on} on ${on} execute function note()`,
  ),
  'alter event trigger #event #firing',
];

export function eventTriggerStory(dice: Dice): Story {
  const expand = (template: string): string => dice.expand(GRAMMAR, template);
  const statements = dice
    .several(5, 12, () => [expand('#statement'), 'delete from log returning entry'])
    .flat();
  return { setup: SETUP.map(expand), statements, contents: ['drop function note cascade'] };
}
