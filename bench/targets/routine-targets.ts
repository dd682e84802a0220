/** Measures the cost of PL/pgSQL functions and triggers. */
import type { Data } from '../runner.ts';
import type { Group } from './benchmark-target.ts';
import { queryTargets } from './timed-queries.ts';

const SCHEMA = `
  create function steps(n int) returns bigint language plpgsql as $$
    declare total bigint := 0;
    begin
      for i in 1..n loop
        if i % 3 = 0 then total := total + i; else total := total - 1; end if;
      end loop;
      return total;
    end $$;
  create function stamp() returns trigger language plpgsql as $$
    begin new.changed := now(); return new; end $$;
  create function note() returns trigger language plpgsql as $$
    begin insert into journal (item, was, became) values (new.id, old.n, new.n); return null; end $$;
  create table journal (id bigserial primary key, item int, was int, became int);
  create table stamped (id int primary key, n int, changed timestamptz);
  create table noted (id int primary key, n int);
  insert into stamped select g, 0 from generate_series(1, 10000) g;
  insert into noted select g, 0 from generate_series(1, 1000) g;
  create trigger stamp before update on stamped for each row execute function stamp();
  create trigger note after update on noted for each row execute function note()`;

const DATA: Data = { name: 'routines', load: (session) => session.query(SCHEMA) };

/** A write waits for its fsyncs, so it needs several seconds to run often enough for V8 to optimize it. */
const WARM_UP_MS = 6000;
const COMMON = { prefix: 'routines', data: DATA, warmUpMs: WARM_UP_MS };

const LOOPS = { 'loop: PL/pgSQL loop of 1 M steps': 'select steps(1000000)' };
const TRIGGERS = {
  'stamp: BEFORE trigger that sets a column, 1 row': 'update stamped set n = n + 1 where id = 1',
  'stamps: BEFORE trigger that sets a column, 10,000 rows': 'update stamped set n = n + 1',
  'note: AFTER trigger that inserts, 1 row': 'update noted set n = n + 1 where id = 1',
  'notes: AFTER trigger that inserts, 1,000 rows': 'update noted set n = n + 1',
};

export const ROUTINE_GROUP: Group = [
  ...queryTargets({ ...COMMON, limits: { bar: 3, aim: 1.5 } }, LOOPS),
  ...queryTargets({ ...COMMON, limits: { bar: 2, aim: 1 } }, TRIGGERS),
];
