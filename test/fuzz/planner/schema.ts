/**
 * The relations of the planner fuzzer. All have the same five columns, so that any can replace any other in a query.
 * Their types, keys and indexes differ.
 * - `id` is unique and not null.
 * - `k` refers to an `id`. It is skewed toward small values.
 * - `g` has eight values, of which 0 is common and 5 is rare. Barrier views and policies hide the rows with 3.
 * - `v` is a word such as `v17`, and `t` is a time that grows with `id`.
 */

export const READER = 'plan_fuzzer_reader';
export const SESSION_SET_UP = "set search_path = plan_fuzzer; set time zone 'UTC'";

function fill(table: string, rows: number, parents: number, word: string): string {
  return `insert into ${table} select i,
    case when i % 13 = 0 and ${table !== 'pairs'} then null when i % 5 = 0 then 1 + i % 3 / 2
      else 1 + i * 7919 % (${parents} + 1) % ${parents} end,
    case when i % 97 = 7 then 5 when i % 11 = 0 then null when i % 3 = 0 then 0 else nullif(i % 8, 5) end,
    case when i % 17 <> 0 then 'v' || ${word} end,
    case when i % 101 <> 4 then timestamp '2024-03-01' + i / 3 * 3 * 720 / ${rows} * interval '1 hour' end
    from generate_series(1::bigint, ${rows}) i`;
}

/** `rows` is the size of the large tables. */
export function schemaOf(rows: number): string[] {
  const owners = Math.ceil(rows / 10);
  const columns = 'k int, g int, v text, t timestamp';
  return [
    'drop schema if exists plan_fuzzer cascade',
    'create schema plan_fuzzer',
    SESSION_SET_UP,
    `do $$ begin create role ${READER}; exception when duplicate_object then null; end $$`,
    `create table kinds (id smallint, ${columns})`,
    'create table owners (id int primary key, k numeric(9), g int, v varchar(20) unique, t date)',
    'create table items (id int primary key, k int references owners, g int, v varchar(20) unique, t timestamp)',
    'create table notes (id bigint primary key, k bigint, g smallint, v text, t timestamptz)',
    `create table pairs (id int not null unique, ${columns}, primary key (k, id))`,
    `create table secured (id int primary key, ${columns})`,
    `create table parts (id int primary key, ${columns}) partition by range (id)`,
    'create table parts_1 partition of parts for values from (minvalue) to (20)',
    'create table parts_2 partition of parts for values from (20) to (150)',
    'create table parts_3 partition of parts default',
    ...[
      'owners (k)',
      'owners (t)',
      'items (k, t)',
      'items (t)',
      'items (upper(v))',
      'items (k) where g = 5',
      'notes (k)',
      'notes (g, id)',
      'notes (t desc nulls last)',
      'notes (v, g desc) include (k)',
      'pairs (t, id)',
      'secured (k)',
      'secured (v)',
      'parts (k)',
      'parts (t)',
    ].map((index) => `create index on ${index}`),
    // Neither index makes its first column unique.
    'create unique index on pairs (v) where id < 10',
    'create unique index on owners (g, v)',
    fill('kinds', 7, 4, 'i % 5'),
    fill('owners', owners, 20, 'i'),
    fill('items', rows, owners, 'i'),
    fill('notes', rows, rows >> 1, `i % ${rows >> 2}`),
    fill('pairs', rows, owners, `i % ${rows >> 1}`),
    fill('secured', rows, owners, 'i'),
    fill('parts', rows, owners, 'i'),
    'create view filtered as select * from items where g is distinct from 2',
    'create view joined as select i.id, i.k, o.g, o.v, i.t from items i join owners o on o.id = i.k',
    `create view extended as select n.id, n.k, coalesce(i.g, 7) as g, i.v, n.t
      from notes n left join items i on i.id = n.k`,
    `create view counted as select i.id, i.k, count(n.id)::int as g, i.v, i.t
      from items i left join notes n on n.k = i.id group by i.id`,
    'create view united as select * from items union all select * from pairs',
    'create view barrier with (security_barrier) as select * from items where g <> 3',
    `create view joined_barrier with (security_barrier) as select * from notes n
      where exists (select from kinds where kinds.id = n.g and kinds.id <> 3)`,
    'alter table secured enable row level security',
    'create policy by_group on secured using (g in (select id from kinds where id <> 3))',
    "create function is_shown(g int) returns bool language sql stable security definer as 'select g <> 3'",
    'create policy by_owner on secured using (k = (select 7) and is_shown(g))',
    "create function all_notes() returns setof notes language sql stable as 'select * from notes'",
    `create function items_of(owner numeric) returns setof items language sql stable
      as 'select * from items where k = owner::int'`,
    `create function strict_items(owner numeric) returns setof items language sql stable strict
      as 'select * from items where id = coalesce(owner::int, 1)'`,
    `create function latest_notes(item numeric) returns setof notes language sql stable
      as 'select * from notes where k = item::bigint order by id desc limit 2'`,
    `create function optional_items(owner int) returns setof items language plpgsql stable
      as 'begin return query select * from items where owner is null or k = owner; end'`,
    "create function next_of(n bigint) returns bigint language sql immutable as 'select n + 1'",
    "create function strict_one(n numeric) returns int language sql immutable strict as 'select 1'",
    "create function group_of(n numeric) returns int language sql stable as 'select g from items where id = n::int'",
    `create function same(n anyelement) returns anyelement language plpgsql immutable as 'begin n := n + 0; return n; end'`,
    'create index on notes (same(k))',
    `grant usage on schema plan_fuzzer to ${READER}`,
    `grant all on all tables in schema plan_fuzzer to ${READER}`,
    'analyze kinds, owners, items, notes, pairs, secured, parts',
  ];
}

export const SPLITS = [
  'alter table items split at values (8), (150)',
  'alter table notes split at values (3), (40)',
  'alter table pairs split at values (1, 100), (7, 0), (20, 0)',
];
