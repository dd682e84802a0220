/**
 * Generates a random graph of catalog objects, with the operations to try on each object.
 *
 * Every object has a unique name such as `view_7`, and its DDL names only earlier objects. The edges of the graph can
 * therefore be read from the DDL. Most objects offer an integer expression that uses them, and later objects build
 * their defaults, checks, bodies and queries from these expressions.
 */
import { seededRandom } from '../../src/app/sim/world.ts';
import { Dice } from '../fuzz/stories/story.ts';
import type { GraphObject, Named, Operation } from './object-graphs-builder.ts';
import {
  ANYTHING,
  GraphBuilder,
  IMMUTABLE,
  NO_SUBQUERY,
  comment,
  drops,
  namesIn,
  rename,
} from './object-graphs-builder.ts';

const insertInto = (table: string): string =>
  `insert into ${table} as t default values returning to_jsonb(t) - 'counter' - 'counter_new'`;

/** Returns the objects in creation order. */
export function generateGraph(seed: number): readonly GraphObject[] {
  const dice = new Dice(seededRandom(seed));
  const graph = new GraphBuilder(dice);
  for (let i = 0; i < 2; i++) addRole(graph);
  for (let i = 0; i < 3; i++) addSchema(graph);
  addTable(graph);
  addEnum(graph);
  addFunction(graph, 'return');
  const makers = [
    () => addTable(graph),
    () => addPartitionedTable(graph),
    () => addChildTable(graph),
    () => addComposite(graph),
    () => addDomain(graph),
    () => addRange(graph),
    () => addSequence(graph),
    () => addCollation(graph),
    () => addTextSearch(graph),
    () => addExtension(graph),
    () => addStatistics(graph),
    () => addView(graph, 'view'),
    () => addView(graph, 'materialized view'),
    () => addGroupedView(graph),
    () => addFunction(graph, 'string'),
    () => addFunction(graph, 'atomic'),
    () => addFunction(graph, 'return'),
    () => addTypedFunction(graph),
    () => addProcedure(graph),
    () => addAggregate(graph),
    () => addOperator(graph),
    () => addCast(graph),
    () => addTrigger(graph),
    () => addPolicy(graph),
    () => addIndex(graph),
    () => addColumn(graph, 'default'),
    () => addColumn(graph, 'generated'),
    () => addColumn(graph, 'typed'),
    () => addConstraint(graph, 'check'),
    () => addConstraint(graph, 'unique'),
    () => addConstraint(graph, 'foreign'),
  ];
  makers.push(
    () => addView(graph, 'view'),
    () => addIndex(graph),
    () => addColumn(graph, 'typed'),
  );
  while (makers.length > 0) makers.splice(dice.int(0, makers.length - 1), 1)[0]!();
  // No object depends on a publication, and it comes late so that it can name any table and column.
  addPublication(graph);
  addSubscription(graph);
  addEventTrigger(graph);
  return graph.objects;
}

function addRole(graph: GraphBuilder): void {
  const name = graph.name('graphrole');
  graph.roles.push(name);
  // Superusers can own anything without further grants.
  graph.add(name, `create role ${name} superuser`, undefined, [
    { sql: `drop role ${name}` },
    ...drops(`drop owned by ${name}`),
    { sql: `reassign owned by ${name} to current_user` },
    rename(`alter role ${name} rename`, name),
  ]);
}

/** It has no slot, so that it can be dropped in a transaction and without a publisher. */
function addSubscription(graph: GraphBuilder): void {
  const name = graph.name('subscription');
  const target = `subscription ${name}`;
  const ddl = `create ${target} connection 'host=publisher' publication p with (connect = false, slot_name = none);
      alter ${target} owner to ${graph.roles[1]}`;
  graph.add(name, ddl, undefined, [
    { sql: `drop ${target}` },
    { sql: `alter ${target} owner to ${graph.roles[0]}` },
    rename(`alter ${target} rename`, name),
    comment(target),
  ]);
}

function addEventTrigger(graph: GraphBuilder): void {
  const name = graph.name('watch');
  const routine = `${graph.schemas[0]}.${name}()`;
  const target = `event trigger ${name}`;
  const ddl = `create function ${routine} returns event_trigger language plpgsql as 'begin end';
      create ${target} on sql_drop when tag in ('drop function') execute function ${routine}`;
  graph.add(name, ddl, undefined, [
    { sql: `drop ${target}` },
    { sql: `drop function ${routine}` },
    { sql: `drop function ${routine} cascade` },
    rename(`alter ${target} rename`, name),
    comment(target),
  ]);
}

function addSchema(graph: GraphBuilder): void {
  const name = graph.name('schema');
  const owner = graph.schemas.length === 0 ? ` authorization ${graph.roles[0]}` : '';
  graph.add(name, `create schema ${name}${owner}`, undefined, [
    ...drops(`drop schema ${name}`),
    ...graph.schemas.slice(-1).map((other) => ({ sql: `drop schema ${name}, ${other} cascade` })),
    rename(`alter schema ${name} rename`, name),
    { sql: `alter schema ${name} owner to ${graph.dice.pick(graph.roles)}` },
    comment(`schema ${name}`),
  ]);
  graph.schemas.push(name);
}

function columnOperations(table: string, column: string, type: string): Operation[] {
  return [
    ...drops(`alter table ${table} drop column ${column}`),
    rename(`alter table ${table} rename column ${column}`, column),
    { sql: `alter table ${table} alter column ${column} type ${type}` },
  ];
}

function constraintOperations(table: string, name: string): Operation[] {
  return [
    ...drops(`alter table ${table} drop constraint ${name}`),
    rename(`alter table ${table} rename constraint ${name}`, name),
  ];
}

function registerTable(
  graph: GraphBuilder,
  named: Named,
  ddl: string,
  isPartitioned: boolean,
  extra: Operation[],
): void {
  const { name, ref } = named;
  graph.addOwned('table', named, {
    ddl,
    probe: insertInto(ref),
    extra: [
      ...columnOperations(ref, 'amount', 'bigint'),
      ...constraintOperations(ref, `${name}_pkey`),
      ...extra,
    ],
  });
  const table = { ref, integers: ['id', 'amount'], others: [], isPartitioned };
  graph.tables.push(table);
  graph.addRelation(table);
  graph.terms.push({ level: NO_SUBQUERY, of: () => `coalesce((null::${ref}).amount, 1)` });
}

function addTable(graph: GraphBuilder): void {
  const named = graph.named('table');
  const { ref } = named;
  const counter = graph.dice.pick(['serial', 'int generated by default as identity']);
  const amount = `amount int default ${graph.expression(NO_SUBQUERY, '1')}`;
  const ddl = `create table ${ref} (id int primary key default 2, ${amount}, counter ${counter});
insert into ${ref} values (1, 1)`;
  registerTable(graph, named, ddl, false, [
    ...columnOperations(ref, 'counter', 'bigint'),
    ...drops(`drop sequence ${ref}_counter_seq`),
    { sql: `alter sequence ${ref}_counter_seq rename to ${named.name}_numbers` },
    { sql: `drop index ${ref}_pkey` },
    { sql: `drop type ${ref}` },
  ]);
  const holder = graph.named('holder');
  graph.addOwned('table', holder, {
    ddl: `create table ${holder.ref} (item ${addRowTypeSource(graph)}${graph.dice.pick(['', '[]'])})`,
    probe: insertInto(holder.ref),
  });
}

/** Adds a table for use as a column type, which would stop other tables from getting columns with defaults. */
function addRowTypeSource(graph: GraphBuilder): string {
  const named = graph.named('rowtype');
  const { ref } = named;
  graph.addOwned('table', named, {
    ddl: `create table ${ref} (amount int, label text)`,
    extra: columnOperations(ref, 'amount', 'bigint'),
  });
  graph.types.push({ sql: ref, value: `'(1,a)'::${ref}` });
  return ref;
}

function addPartitionedTable(graph: GraphBuilder): void {
  const named = graph.named('parent');
  const key = graph.dice.pick(['range', 'list']);
  const columns = `id int primary key default 2, amount int default ${graph.expression(NO_SUBQUERY, '1')}`;
  const ddl = `create table ${named.ref} (${columns}) partition by ${key} (id)`;
  registerTable(graph, named, ddl, true, columnOperations(named.ref, 'id', 'bigint'));
  const part = graph.named('partition');
  const bound = key === 'range' ? 'from (0) to (9)' : 'in (1, 2)';
  graph.addOwned('table', part, {
    ddl: `create table ${part.ref} partition of ${named.ref} for values ${bound}`,
    probe: insertInto(named.ref),
    extra: [{ sql: `drop index ${part.ref}_pkey` }],
  });
  graph.addRelation({ ref: part.ref, integers: ['id', 'amount'], others: [] });
}

function addChildTable(graph: GraphBuilder): void {
  const named = graph.named('child');
  const { ref } = named;
  graph.addOwned('table', named, {
    ddl: `create table ${ref} (counter int default 0) inherits (${graph.plainTable().ref})`,
    probe: insertInto(ref),
    extra: [graph.dice.pick(columnOperations(ref, 'amount', 'bigint'))],
  });
  graph.addRelation({ ref, integers: ['id', 'amount'], others: [] });
}

function addColumn(graph: GraphBuilder, form: 'default' | 'generated' | 'typed'): void {
  const table = graph.dice.pick(graph.tables);
  const name = graph.name('column');
  const { sql, value } = graph.dice.pick(graph.types);
  const definitions = {
    default: () => `int default ${graph.expression(NO_SUBQUERY, '1')}`,
    generated: () => `int generated always as (${graph.expression(IMMUTABLE, 'amount')}) stored`,
    typed: () => `${sql} default ${value}`,
  };
  const ddl = `alter table ${table.ref} add column ${name} ${definitions[form]()}`;
  graph.add(name, ddl, insertInto(table.ref), [
    ...columnOperations(table.ref, name, form === 'typed' ? 'text' : 'bigint'),
    comment(`column ${table.ref}.${name}`),
  ]);
  (form === 'typed' ? table.others : table.integers).push(name);
}

function addConstraint(graph: GraphBuilder, form: 'check' | 'unique' | 'foreign'): void {
  const table = graph.dice.pick(graph.tables);
  const name = graph.name(form);
  const column = graph.dice.pick(table.integers.slice(1));
  const definitions = {
    check: () => `constraint ${name} check (${graph.expression(NO_SUBQUERY, column)} >= 0)`,
    unique: () => `constraint ${name} unique (id, ${column})`,
    foreign: () =>
      `link int default 1, add constraint ${name} foreign key (link) references ${graph.plainTable().ref}`,
  };
  graph.add(name, `alter table ${table.ref} add ${definitions[form]()}`, insertInto(table.ref), [
    ...constraintOperations(table.ref, name),
    comment(`constraint ${name} on ${table.ref}`),
  ]);
}

function addIndex(graph: GraphBuilder): void {
  const table = graph.dice.pick(graph.tables);
  const name = graph.name('index');
  const ref = table.ref.replace(/\..*/, `.${name}`);
  const column = graph.dice.pick(table.integers);
  const expression = graph.expression(IMMUTABLE, column);
  const key = graph.dice.pick([`(${column})`, `(${expression})`, `(id) where ${expression} > 0`]);
  graph.add(name, `create index ${name} on ${table.ref} ${key}`, insertInto(table.ref), [
    { sql: `drop index ${ref}` },
    rename(`alter index ${ref} rename`, name),
    comment(`index ${ref}`),
  ]);
}

/** A statistics object has the schema and owner of its table, so there are no operations that change them. */
function addStatistics(graph: GraphBuilder): void {
  const table = graph.dice.pick(graph.tables);
  const name = graph.name('statistics');
  const ref = table.ref.replace(/\..*/, `.${name}`);
  const column = graph.dice.pick(table.integers.slice(1));
  graph.add(name, `create statistics ${ref} on id, ${column} from ${table.ref}`, undefined, [
    { sql: `drop statistics ${ref}` },
    rename(`alter statistics ${ref} rename`, name),
    comment(`statistics ${ref}`),
  ]);
}

/** A publication of schemas cannot have column lists, so it gets a row filter instead. */
function addPublication(graph: GraphBuilder): void {
  const table = graph.dice.pick(graph.tables);
  const name = graph.name('publication');
  const target = `publication ${name}`;
  const rest = graph.dice.pick([
    '(id, amount)',
    `where (${graph.dice.pick(table.integers)} > 0), tables in schema ${graph.dice.pick(graph.schemas)}`,
  ]);
  const ddl = `create ${target} for table ${table.ref} ${rest} with (publish_via_partition_root);
      alter ${target} owner to ${graph.dice.pick(graph.roles)}`;
  const probe = `select schemaname, tablename, rowfilter from pg_publication_tables where pubname = '${name}'`;
  graph.add(name, ddl, probe, [
    { sql: `drop ${target}` },
    rename(`alter ${target} rename`, name),
    comment(target),
  ]);
}

function addView(graph: GraphBuilder, keyword: 'view' | 'materialized view'): void {
  const named = graph.named(keyword === 'view' ? 'view' : 'matview');
  const { ref } = named;
  const from = graph.dice.pick(graph.relations);
  const amount = graph.expression(ANYTHING, `r.${graph.dice.pick(from.integers)}`);
  const columns = ['id', `${amount} as amount`, ...from.others].join(', ');
  graph.addOwned(keyword, named, {
    ddl: `create ${keyword} ${ref} as select ${columns} from ${from.ref} r`,
    probe: `${keyword === 'view' ? '' : `refresh ${keyword} ${ref}; `}select * from ${ref}`,
    extra: [rename(`alter ${keyword} ${ref} rename column amount`, 'amount')],
  });
  graph.addRelation({ ref, integers: ['id', 'amount'], others: [...from.others] });
}

function addGroupedView(graph: GraphBuilder): void {
  const named = graph.named('grouped');
  const query = `select id, amount, count(*) from ${graph.plainTable().ref} group by id`;
  graph.addOwned('view', named, {
    ddl: `create view ${named.ref} as ${query}`,
    probe: `select * from ${named.ref}`,
  });
  graph.addRelation({ ref: named.ref, integers: ['id', 'amount'], others: [] });
}

function addSequence(graph: GraphBuilder): void {
  const name = graph.name('sequence');
  const table = graph.dice.pick(graph.tables).ref;
  const ref = table.replace(/\..*/, `.${name}`);
  const isGiven = graph.objects.some(({ ddl }) => ddl.includes(`alter table ${table} owner`));
  const owner = !isGiven && graph.dice.chance(0.6) ? ` owned by ${table}.amount` : '';
  const term = `(nextval('${ref}') * 0)::int`;
  const ddl = `create sequence ${ref}${owner}`;
  graph.addOwned('sequence', { name, ref }, { ddl, probe: `select ${term}` });
  graph.terms.push({ level: NO_SUBQUERY, of: () => term });
}

function addEnum(graph: GraphBuilder): void {
  const named = graph.named('enum');
  const { ref } = named;
  graph.addOwned('type', named, {
    ddl: `create type ${ref} as enum ('low', 'high')`,
    probe: `select enum_range(null::${ref})`,
    extra: [{ sql: `alter type ${ref} rename value 'low' to 'least'` }],
  });
  graph.addType(ref, `'low'::${ref}`);
  graph.terms.push({ level: IMMUTABLE, of: () => `('low'::${ref} < 'high')::int` });
}

function addDomain(graph: GraphBuilder): void {
  const named = graph.named('domain');
  const { name, ref } = named;
  const check = `constraint ${name}_check check (${graph.expression(IMMUTABLE, 'value')} >= 0)`;
  graph.addOwned('domain', named, {
    ddl: `create domain ${ref} as int default ${graph.expression(NO_SUBQUERY, '1')} ${check}`,
    probe: `select 1::${ref}`,
    extra: [
      { sql: `alter domain ${ref} drop constraint ${name}_check` },
      rename(`alter domain ${ref} rename constraint ${name}_check`, `${name}_check`),
    ],
  });
  graph.addType(ref, `1::${ref}`);
  graph.terms.push({ level: NO_SUBQUERY, of: (x) => `(${x})::${ref}::int` });
  const wrapper = graph.named('domain');
  const { sql, value } = graph.dice.pick(graph.types);
  graph.addOwned('domain', wrapper, {
    ddl: `create domain ${wrapper.ref} as ${sql}`,
    probe: `select (${value})::${wrapper.ref}`,
  });
}

function addComposite(graph: GraphBuilder): void {
  const named = graph.named('composite');
  const { ref } = named;
  const { sql } = graph.dice.pick(graph.types);
  const alter = `alter type ${ref}`;
  graph.addOwned('type', named, {
    ddl: `create type ${ref} as (head int, tail ${sql})`,
    probe: `select jsonb_populate_record(null::${ref}, '{"head": 1}')`,
    extra: [
      ...drops(`${alter} drop attribute head`),
      { sql: `${alter} rename attribute head to head_new cascade` },
      { sql: `${alter} alter attribute head type bigint cascade` },
    ],
  });
  graph.addType(ref, `'(1,)'::${ref}`);
  graph.terms.push({ level: NO_SUBQUERY, of: (x) => `(row(${x}, null::${sql})::${ref}).head` });
  const typed = graph.named('typed');
  graph.addOwned('table', typed, {
    ddl: `create table ${typed.ref} of ${ref}`,
    probe: insertInto(typed.ref),
  });
}

function addRange(graph: GraphBuilder): void {
  const named = graph.named('range');
  const { ref } = named;
  graph.addOwned('type', named, {
    ddl: `create type ${ref} as range (subtype = int4)`,
    probe: `select '[1,5)'::${ref}`,
  });
  graph.addType(ref, `'[1,5)'::${ref}`);
  graph.terms.push({ level: IMMUTABLE, of: () => `lower(${ref}(1, 5))` });
}

function addCollation(graph: GraphBuilder): void {
  const named = graph.named('collation');
  const term = `('a' < 'B' collate ${named.ref})::int`;
  graph.addOwned('collation', named, {
    ddl: `create collation ${named.ref} (provider = icu, locale = 'de')`,
    probe: `select ${term}`,
  });
  graph.terms.push({ level: ANYTHING, of: () => term });
  const table = graph.dice.pick(graph.tables);
  const name = graph.name('column');
  const ddl = `alter table ${table.ref} add column ${name} text collate ${named.ref}`;
  graph.add(name, ddl, insertInto(table.ref), columnOperations(table.ref, name, 'text'));
  table.others.push(name);
}

function addTextSearch(graph: GraphBuilder): void {
  const dictionary = graph.named('dictionary');
  graph.addOwned('text search dictionary', dictionary, {
    ddl: `create text search dictionary ${dictionary.ref} (template = simple)`,
    probe: `select ts_lexize('${dictionary.ref}', 'Cats')`,
  });
  const named = graph.named('configuration');
  const target = `text search configuration ${named.ref}`;
  const vector = `to_tsvector('${named.ref}', 'the cats')`;
  graph.addOwned('text search configuration', named, {
    ddl: `create ${target} (copy = english);
alter ${target} alter mapping for asciiword with ${dictionary.ref}`,
    probe: `select ${vector}`,
  });
  graph.terms.push({ level: ANYTHING, of: () => `length(${vector})` });
}

function addExtension(graph: GraphBuilder): void {
  const name = graph.name('extension');
  const value = `'a=>1'::hstore`;
  // The comments give the extension a generated name, so that its users can be found like those of other objects.
  const tag = `/* ${name} */`;
  graph.add(name, `create extension hstore ${tag}`, undefined, drops('drop extension hstore'));
  graph.types.push({ sql: `hstore ${tag}`, value: `${value} ${tag}` });
  graph.terms.push({ level: IMMUTABLE, of: () => `exist(${value}, 'a')::int ${tag}` });
}

function addFunction(graph: GraphBuilder, form: 'string' | 'atomic' | 'return'): void {
  const named = graph.named('function');
  const { ref } = named;
  const isImmutable = graph.dice.chance(form === 'atomic' ? 0.2 : 0.6);
  const result = isImmutable
    ? graph.expression(IMMUTABLE, 'x')
    : `${graph.expression(ANYTHING, 'x')} + ${graph.subquery(graph.dice.pick(graph.relations))}`;
  const fallback = graph.dice.chance(0.4) ? ` default ${graph.expression(NO_SUBQUERY, '1')}` : '';
  const bodies = {
    string: graph.dice.pick([
      `language sql as $$ select ${result} $$`,
      `language plpgsql as $$ begin return ${result}; end $$`,
    ]),
    atomic: `begin atomic select ${result}; end`,
    return: `return ${result}`,
  };
  const head = `${ref}(x int${fallback}) returns int${isImmutable ? ' immutable' : ''}`;
  graph.addOwned('function', named, {
    ddl: `create function ${head} ${bodies[form]}`,
    probe: `select ${ref}(${fallback === '' ? '1' : ''})`,
    signature: '(int)',
  });
  // Unlike PostgreSQL, Quorate makes an index depend on the objects that a string body of its function names.
  const fitsIndex = isImmutable && (form !== 'string' || namesIn(result).length === 0);
  graph.terms.push({ level: fitsIndex ? IMMUTABLE : NO_SUBQUERY, of: (x) => `${ref}(${x})` });
}

/** Adds a function with a user-defined type as its argument, and a relation's row type as its result. */
function addTypedFunction(graph: GraphBuilder): void {
  const named = graph.named('function');
  const { sql, value } = graph.dice.pick(graph.types);
  const from = graph.dice.pick(graph.relations).ref;
  const call = `${named.ref}(${value})`;
  graph.addOwned('function', named, {
    ddl: `create function ${named.ref}(${sql}) returns setof ${from} language sql as 'select * from ${from}'`,
    probe: `select count(*) from ${call}`,
    signature: `(${sql})`,
  });
  graph.terms.push({ level: ANYTHING, of: () => `(select count(f.amount)::int from ${call} f)` });
}

function addProcedure(graph: GraphBuilder): void {
  const named = graph.named('procedure');
  const table = graph.dice.pick(graph.tables).ref;
  const value = graph.expression(ANYTHING, 'x');
  const statement = graph.dice.pick([
    `insert into ${table} (amount) values (${value})`,
    `update ${table} set amount = ${value}`,
  ]);
  const body = graph.dice.chance(0.7) ? `begin atomic ${statement}; end` : `as $$ ${statement} $$`;
  graph.addOwned('procedure', named, {
    ddl: `create procedure ${named.ref}(x int) language sql ${body}`,
    probe: `call ${named.ref}(1)`,
    signature: '(int)',
  });
}

/** Adds the function that implements an aggregate, operator or cast, and returns its qualified name. */
function addSupportFunction(graph: GraphBuilder, signature: string, argument: string): string {
  const named = graph.named('support');
  const result = graph.expression(IMMUTABLE, argument);
  const ddl = `create function ${named.ref}${signature} returns int immutable return ${result}`;
  graph.addOwned('function', named, { ddl, signature });
  return named.ref;
}

function addAggregate(graph: GraphBuilder): void {
  const step = addSupportFunction(graph, '(int, int)', '$1 + $2');
  const named = graph.named('aggregate');
  const term = `(select ${named.ref}(n) from generate_series(1, 2) n)`;
  graph.addOwned('aggregate', named, {
    ddl: `create aggregate ${named.ref}(int) (sfunc = ${step}, stype = int, initcond = 0)`,
    probe: `select ${term}`,
    signature: '(int)',
  });
  graph.terms.push({ level: ANYTHING, of: () => term });
}

function addOperator(graph: GraphBuilder): void {
  const implementation = addSupportFunction(graph, '(int, int)', '$1 + $2');
  const name = '@#@';
  // Quorate cannot call an operator by a qualified name.
  const ref = `public.${name}`;
  const of = (x: string): string => `((${x}) ${name} 1)`;
  const ddl = `create operator ${ref} (leftarg = int, rightarg = int, function = ${implementation})`;
  const probe = `select ${of('1')}`;
  graph.addOwned('operator', { name, ref }, { ddl, probe, signature: ' (int, int)' });
  graph.terms.push({ level: NO_SUBQUERY, of });
}

function addCast(graph: GraphBuilder): void {
  const source = graph.named('enum');
  graph.addOwned('type', source, { ddl: `create type ${source.ref} as enum ('one')` });
  const implementation = addSupportFunction(graph, `(${source.ref})`, '1');
  const name = graph.name('cast');
  const target = `cast (${source.ref} as int)`;
  const term = `'one'::${source.ref}::int /* ${name} */`;
  const ddl = `create ${target} with function ${implementation}(${source.ref}) /* ${name} */`;
  graph.add(name, ddl, `select ${term}`, [...drops(`drop ${target}`), comment(target)]);
  // No other object uses the term. It would depend on the cast, but in PostgreSQL on the cast's function.
}

function addToTable(
  graph: GraphBuilder,
  keyword: string,
  name: string,
  table: string,
  definition: string,
): void {
  const target = `${keyword} ${name} on ${table}`;
  graph.add(name, `create ${keyword} ${name} ${definition}`, insertInto(table), [
    { sql: `drop ${target}` },
    rename(`alter ${target} rename`, name),
    comment(target),
  ]);
}

function addTrigger(graph: GraphBuilder): void {
  const handler = graph.named('handler');
  const body = `begin raise notice 'fired %', tg_name; return new; end`;
  graph.addOwned('function', handler, {
    ddl: `create function ${handler.ref}() returns trigger language plpgsql as $$ ${body} $$`,
    signature: '()',
  });
  const { ref, integers } = graph.dice.pick(graph.tables);
  const events = graph.dice.pick(['insert', 'insert or update of amount']);
  const condition = graph.expression(NO_SUBQUERY, `new.${graph.dice.pick(integers)}`);
  const action = `when (${condition} >= 0) execute function ${handler.ref}()`;
  const definition = `after ${events} on ${ref} for each row ${action}`;
  addToTable(graph, 'trigger', graph.name('trigger'), ref, definition);
}

function addPolicy(graph: GraphBuilder): void {
  const { ref, integers } = graph.dice.pick(graph.tables);
  const role = graph.dice.pick(['public', ...graph.roles]);
  const condition = graph.expression(ANYTHING, graph.dice.pick(integers));
  const definition = `on ${ref} to ${role} using (${condition} >= 0)`;
  addToTable(graph, 'policy', graph.name('policy'), ref, definition);
}
